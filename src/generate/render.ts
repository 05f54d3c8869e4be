/** Writes a plan as a lab file. */
import { Document, visit } from "yaml";
import { distinct } from "../util/group-by.ts";
import { wrap } from "../util/wrap.ts";
import { parameterLines, parametersOf } from "./moves.ts";
import {
  type Block,
  type LabPlan,
  type Network,
  type Part,
  type Request,
  type Section,
  type Step,
  sh,
} from "./plan.ts";

export const oneLine = (text: string): string => text.replace(/[\s\p{Cc}]+/gu, " ");

/** Keeps text from becoming a code block, a link or HTML. */
export const prose = (text: string): string => oneLine(text).replace(/[\\`~<[*#]/g, "\\$&");

function fenced(info: string, text: string): string {
  const fence = (text.match(/`{3,}/g) ?? []).reduce((a, b) => (a.length > b.length ? a : `${b}\``), "```");
  return `${fence}${info}\n${text.trimEnd()}\n${fence}`;
}

/** Returns keys of the front matter. */
export function yamlText(keys: object): string {
  const document = new Document(keys);
  visit(document, {
    Map(key, map, parents) {
      const isBlock = map.has("files") || map.items.some((pair) => String(pair.key).startsWith("/"));
      map.flow = map.has("to") || (key === "value" && parents.length > 3 && !isBlock);
    },
  });
  return document.toString({ lineWidth: 0 }).trimEnd();
}

const keysOf = ({
  settings: { calls: _, images = {}, ...settings },
  doubts,
  replaced = [],
}: LabPlan): object => ({
  ...settings,
  ...(Object.keys(images).length > 0 && { images }),
  ...(replaced.length > 0 && { replaced: replaced.map((one) => ({ ...one, what: oneLine(one.what) })) }),
  ...(doubts.length > 0 && {
    undecided: doubts.map(({ what, remedy, mayCauseFailures }) => ({
      what,
      remedy,
      ...(mayCauseFailures && { "may-cause-failures": true }),
    })),
  }),
});

function blockText(block: Block): string {
  if (typeof block === "string") return block.replace(/.+/g, (line) => wrap(line, ""));
  if ("info" in block) return fenced(block.info, block.text);
  const lines = block.flatMap(({ machine, command, expected = machine === "lab" ? [] : ["[0]"] }) => [
    `${machine}$ ${command}`,
    ...expected,
  ]);
  return fenced("console", lines.join("\n"));
}

export const section = ({ text, steps }: Section): Block[] =>
  steps.length === 0 ? [] : [prose(text), steps];

export const part = (heading: string, blocks: readonly Block[]): string[] =>
  blocks.length === 0 ? [] : [`## ${heading}`, ...blocks.map(blockText)];

/** Writes a lab file. `keys` are the paragraphs of its front matter, and `parts` follow the set-up of its network. */
export function renderLab(
  title: string,
  keys: readonly string[],
  network: Network,
  parts: readonly Part[],
): string {
  return `${[
    ["---", keys.filter(Boolean).join("\n\n"), "---", `# ${prose(title)}`].join("\n"),
    blockText(network.summary),
    ...[...network.parts, ...parts].flatMap(({ heading, blocks }) => part(heading, blocks)),
  ].join("\n\n")}\n`;
}

/** curl does not look up addresses or `localhost` in /etc/hosts. */
const isResolvable = (host: string): boolean => !/(?:^|\.)localhost$|^[\d.]+$/.test(host);

/** The name of an application that has an entrance in each site, and no name of its own. */
export const SITES_NAME = "app.test";

/** Returns the command that gives a name several addresses, of which a wildcard may repeat another. */
export function hostsCommand(addresses: readonly string[], host: string): string {
  const once = addresses.some((one) => one.startsWith("<")) ? " | awk '!seen[$0]++'" : "";
  return `for ip in ${addresses.join(" ")}; do \\\n    echo $ip ${sh`${host}`}; done${once} >>/etc/hosts`;
}

/** With several entrances, an HTTP request goes to a name, so that a client can try the next address. */
const withName = (request: Request, { entrances }: Network): Request =>
  entrances.length > 1 && request.scheme.startsWith("http") ? { host: SITES_NAME, ...request } : request;

/** A random choice misses one of three backends in 0.03 % of the runs. */
const REPEATS = 20;

function requestSteps(
  request: Request,
  index: number,
  { backendsDiffer: isRepeated, ownStatuses }: LabPlan,
): Step[] {
  const { scheme, node, port, host, path = "/", status = "200 OK", backends } = request;
  const [machine, name] = ["client", host === undefined ? node : sh`${host}`];
  if (scheme === "tcp") return [{ machine, command: `nc -zv -w 5 ${name} ${port}` }];
  if (scheme === "udp")
    return [{ machine, command: `printf hello | nc -u -w 2 ${name} ${port} | grep from=` }];
  const url = `${scheme}://${name}${port === (scheme === "http" ? 80 : 443) ? "" : `:${port}`}${sh`${path}`}`;
  const rest = `-m 10 ${isResolvable(host ?? "") ? "" : `--connect-to ::${node}: `}${url} | summary`;
  if (ownStatuses.length > 0 && request.status === undefined) {
    const follows = ownStatuses.some((one) => one < 400) ? "" : "L";
    const accepted = [...new Set([200, ...ownStatuses])].join("|");
    return [
      {
        machine,
        command: `curl -sSik${follows} ${rest} | tee /dev/stderr \\\n    | grep -cE '^HTTP/1.1 (${accepted}${follows ? "" : "|30."})'`,
      },
    ];
  }
  const command = `curl -${request.status === undefined ? "f" : ""}sSikL ${rest}`;
  const expected = ["...", `HTTP/1.1 ${status}`, "..."];
  const loop = `for i in $(seq ${REPEATS}); do ${command}; done \\\n    | grep -c '${status}' # tries the other backends`;
  if (backends === undefined)
    return [
      { machine, command, expected },
      ...(isRepeated ? [{ machine, command: loop, expected: [`${REPEATS}`] }] : []),
    ];
  const server = `<server${index + 1}>`;
  return [
    { machine, command, expected: [...expected, `Hostname: ${server}`, "..."] },
    {
      ...backends,
      command: `${backends.command} \\\n    | grep -q ${server} # fails if another service answered`,
    },
  ];
}

const SUMMARY = `set -o pipefail; summary() { grep -iE \\
  '^(HTTP/|Location|Hostname|RemoteAddr|client_addr|X-(Forwarded-For|Real))'; }`;

/** A command, so that the output of a run shows it. */
const GUESS = ": 'Assumed: the real images listen on the ports under `images`.'";

function requestSections(plan: LabPlan): Section[] {
  const { network, settings } = plan;
  const requests = plan.requests.map((request) => withName(request, network));
  const hosts = distinct(requests.flatMap(({ host }) => host ?? []).filter(isResolvable)).map((host) => {
    const nodes = requests.flatMap((request) => (request.host === host ? request.node : []));
    if (network.entrances.length > 1) return hostsCommand(distinct([...nodes, ...network.entrances]), host);
    const [node] = nodes;
    return `echo ${network.addresses.get(node) ?? `$(getent hosts ${node} || echo ${node})`} ${sh`${host}`} >>/etc/hosts`;
  });
  return [
    {
      text: `The client is ${network.clientAddress}. RemoteAddr is the address that the application sees, and X-Forwarded-For is the one that a proxy reports. Requests follow redirects and accept any certificate.`,
      steps: [SUMMARY, ...hosts, ...(Object.keys(settings.images ?? {}).length > 0 ? [GUESS] : [])].map(
        (command) => ({ machine: "client", command }),
      ),
    },
    ...requests.map((request, i) => ({
      text: `${request.text}:`,
      steps: [...(request.before ?? []), ...requestSteps(request, i, plan), ...(request.after ?? [])],
    })),
  ];
}

const CAPTURE: Section = {
  text: "With a capture, the run reports each connection, and the cause of a failure.",
  steps: [{ machine: "lab", command: "capture start run" }],
};

const LEGEND =
  "A command fails unless it prints the lines below it. `[0]` is its exit status.\n`meshwire reach FILE --from client` lists every exposed port.";

const CALLS_COMMENT = "# What each request does. `times` is the number of round trips of a call.";
const CALLS_EXAMPLE = "# No setting names a call. To add one: [{ from: WORKLOAD, to: db:5432 }]";

/** The keys that users edit come before the machines, which take many lines. */
function frontMatterOf(plan: LabPlan): string[] {
  const {
    network,
    settings: { calls },
  } = plan;
  const keys = keysOf(plan);
  return [
    network.segments,
    parameterLines(plan).join("\n"),
    calls ? `${calls.length > 0 ? CALLS_COMMENT : CALLS_EXAMPLE}\n${yamlText({ calls })}` : "",
    network.machines,
    Object.keys(keys).length === 0 ? "" : yamlText(keys),
  ];
}

export function renderPlan(title: string, plan: LabPlan): string {
  const { network, assumptions, requests, inside = [] } = plan;
  const parameters = parametersOf(plan);
  const withParameter = (step: Step): Step =>
    step.moves === undefined
      ? step
      : { ...step, command: `to=<${parameters.get(step.moves)}> ${step.command}` };
  const setup = plan.setup.map(({ text, steps }) => ({ text, steps: steps.map(withParameter) }));
  const warnings = plan.warnings.map((text) => ({ machine: "client", command: sh`: ${text}` }));
  const files = [...plan.files].map(([name, text]) => ({
    info: `${/\.ya?ml$/.test(name) ? "yaml" : "text"} ${name}`,
    text,
  }));
  const parts = [
    { heading: "Assumptions", blocks: [assumptions.map((text) => wrap(`- ${prose(text)}`)).join("\n")] },
    { heading: "Set-up", blocks: [LEGEND, ...[...setup, CAPTURE].flatMap(section)] },
    { heading: "Requests", blocks: requests.length === 0 ? [] : requestSections(plan).flatMap(section) },
    { heading: "Inside the cluster", blocks: inside.flatMap(section) },
    {
      heading: "Warnings",
      blocks: section({ text: "These commands only show the warnings in a run.", steps: warnings }),
    },
    { heading: "Files", blocks: files },
  ];
  return renderLab(title, frontMatterOf(plan), network, parts);
}
