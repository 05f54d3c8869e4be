/** `meshwire new`: writes a small lab file that passes as it is. */
import { basename } from "node:path";
import { type SitesOptions, sitesLab } from "../../generate/sites/lab-text.ts";
import { sitesTemplate } from "../../generate/sites-template.ts";
import { userWord } from "../../util/user-shell.ts";
import { OK } from "../failure.ts";
import { createFile } from "../io/files.ts";
import type { Terminal } from "../io/terminal.ts";

const swarmTemplate = (title: string) => `---
# Seed for IDs, ephemeral ports and scheduling ties. The same seed gives the
# same run, byte for byte.
seed: 1

# The Docker release to emulate: docker-29, docker-28 or docker-20.10.
profile: docker-29

# Ethernet segments. Other keys: mtu, loss, jitter, reorder, queue, gateway.
segments:
  lan: { subnet: 192.168.200.0/24, latency: 200us, bandwidth: 1Gbit }

# Machines, each with its address on every segment that it is attached to.
#   docker: true    runs a Docker daemon
#   forward: true   makes the machine a router; a router has no default route
#                   unless \`gateway\` gives one
# Other keys: gateway, dns, sysctl, import (the dump of a real node).
machines:
  client:  { lan: 192.168.200.1 }
  manager: { lan: 192.168.200.10, docker: true }
  worker:  { lan: 192.168.200.11, docker: true }

# Container images and the ports of their servers (http, udp-echo). Common
# images, such as nginx and whoami, are built in.
images:
  myapp: { http: 80 }
---
# ${title}

meshwire ignores prose like this. In a \`console\` block, each line of the form
\`machine$ command\` is run, and the lines below it are its expected output:

- \`<name>\` matches any word. Later uses of that name mean the same word.
- \`...\` matches any number of lines.
- \`[1]\` expects exit status 1.

A command without expected output is run but not checked.

## Create a two-node swarm and a service

\`\`\`console
manager$ docker swarm init --advertise-addr 192.168.200.10
Swarm initialized: current node (<manager>) is now a manager.
...
manager$ docker swarm join-token -q worker
<token>
worker$ docker swarm join --token <token> 192.168.200.10:2377
This node joined a swarm as a worker.
manager$ docker service create -d --name web -p 8080:80 --replicas 2 myapp
<web>
...
lab$ wait 20s
\`\`\`

## Send a request

The \`lab$\` prompt controls the lab itself. Its commands include \`wait 20s\`,
\`capture start NAME\`, \`capture stop\`, \`cut lan worker\` and \`set lan loss=1%\`.
Without \`capture start\`, \`--captures\` would also record the join above.

\`\`\`console
lab$ capture start run
client$ curl -s 192.168.200.11:8080 | head -1
Hostname: <task>
manager$ docker service ps web
...
\`\`\`
`;

const TEMPLATES = { swarm: swarmTemplate, sites: sitesTemplate };

export type TemplateName = keyof typeof TEMPLATES;

/** Writes a lab file, and suggests a command for it. */
function create(
  file: string,
  textOf: (title: string) => string,
  next: "run" | "check",
  terminal: Terminal,
): number {
  createFile(file, textOf(basename(file).replace(/\.[^.]*$/, "")));
  terminal.out(`Created ${file}. To ${next} it:\n\n  npx meshwire ${next} ${userWord(file)}\n`);
  return OK;
}

/** Returns the exit status. Throws FileError if the file exists or cannot be written. */
export const createLabFile = (file: string, template: TemplateName, terminal: Terminal): number =>
  create(file, TEMPLATES[template], "run", terminal);

/** As {@link createLabFile}, for `--site`. Also throws UsageError. */
export const createSitesLab = (file: string, options: SitesOptions, terminal: Terminal): number =>
  create(file, (title) => sitesLab(title, options), "check", terminal);
