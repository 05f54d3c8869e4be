/** Runs `collect --probe` on the nodes of a lab, and checks their dumps. */
import { checkLab } from "../../../src/check/verdict/check-lab.ts";
import { type DumpFile, loadDumps } from "../../../src/lab/file/dumps.ts";
import { collectScript } from "../../../src/lab/import/collect-script.ts";
import type { LiveLab } from "../../../src/lab/live/live-lab.ts";
import { ORCHESTRATORS } from "../../../src/lab/registry.ts";
import { rootFindings } from "../../../src/repair/plan/reasons.ts";
import { start } from "../../lab/import/behind-nat.ts";

export const PROBE_SCRIPT = collectScript(
  ORCHESTRATORS.map(({ dumps }) => dumps),
  true,
);

/** Starts the script on all nodes at once, and gives it a minute. */
export function probeNodes(live: LiveLab, script = PROBE_SCRIPT): DumpFile[] {
  const names = live.lab.orchestrators.nodes().map(({ name }) => name);
  for (const name of names)
    live.shell(
      name,
      `cat > /tmp/probe.sh <<'COLLECT'\n${script}COLLECT\ntimeout 60 sh /tmp/probe.sh > /tmp/${name}.dump 2> /dev/null &`,
    );
  return names.map((name) => ({ name, text: live.shell(name, `wait $!; cat /tmp/${name}.dump`).stdout }));
}

/** `causes` are `CODE: MESSAGE`. */
export function checkDumps(dumps: readonly DumpFile[]) {
  const check = checkLab(start(loadDumps(dumps, null)).lab);
  const causes = [
    ...new Set(rootFindings(check.findings).map(({ cause }) => `${cause.code}: ${cause.message}`)),
  ];
  return { ...check, causes };
}
