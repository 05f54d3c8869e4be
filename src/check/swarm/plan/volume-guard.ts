/** Writes the test with which a plan asks the real Docker for the anonymous volumes that it could delete. */

import { type ShellCode, shellFunction } from "../../../inspect/fix/shell-function.ts";
import { command, messageWords } from "../../../inspect/fix/shell-line.ts";
import { DISCARD_VARIABLE } from "../../deployment/deployment.ts";

export const SERVICE_LABEL = "com.docker.swarm.service.name";

/** Docker deletes the anonymous volumes of a task, also of one that has stopped, and those of `docker run --rm`. */
const MOUNTS = [
  `{{$service := index .Config.Labels "${SERVICE_LABEL}"}}`,
  '{{if or $service .HostConfig.AutoRemove}}{{range .Mounts}}{{if eq .Type "volume"}}',
  "{{.Name}} {{or $service $.Name}} {{.Destination}}{{println}}{{end}}{{end}}{{end}}",
];

const ADVICE = `Save the data with the service's own tool, such as pg_dumpall or redis-cli --rdb, because a copy of a volume in use can be incomplete. Then add each name whose data may go to ${DISCARD_VARIABLE}, with commas between the names.`;

const KEEP_VOLUMES = shellFunction(
  `keep_volumes SPARED... stops at an anonymous volume, unless its service is spared, or in $${DISCARD_VARIABLE}.`,
  [
    // A plan may have to start Docker. Its tasks have ended then.
    "docker info >/dev/null 2>&1 || return 0",
    "ids=$(docker ps -aq) || exit",
    '[ -n "$ids" ] || return 0',
    `found=$(docker inspect -f "$(printf %s ${command(...MOUNTS)})" $ids) || exit`,
    `named=" $* $(echo "\${${DISCARD_VARIABLE}:-}" | tr , ' ') "`,
    `found=$(echo "$found" | sed -En 's|^[0-9a-f]{64} /?||p' | sort -u |`,
    `  awk -v named="$named" '!index(named, " " $1 " ") { print "  " $0 }')`,
    '[ -n "$found" ] || return 0',
    `printf '%s\\n' "The plan could delete these anonymous volumes on $(hostname):" "$found" >&2`,
    `printf '%s\\n' ${messageWords(ADVICE)} >&2`,
    "exit 1",
  ],
);

/** `spared` are the services whose tasks the plan leaves alone. */
export const volumeGuard = (spared: readonly string[]): ShellCode => ({
  statements: [command(KEEP_VOLUMES.name, ...spared)],
  uses: [KEEP_VOLUMES],
});
