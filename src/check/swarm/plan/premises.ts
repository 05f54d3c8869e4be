/** Lists what the commands of a plan assume about a swarm. A fact is left out if no command depends on it. */

import { formatCidr } from "../../../engine/wire/address.ts";
import { isKind } from "../../../inspect/fix/remedy.ts";
import { shellFunction } from "../../../inspect/fix/shell-function.ts";
import { command, pipeline } from "../../../inspect/fix/shell-line.ts";
import {
  dataPlaces,
  hasLocalData,
  isLocal,
  isSingleTask,
  taskNodes,
} from "../../../inspect/swarm/local-data.ts";
import {
  converges,
  isScalable,
  mustStop,
  ON_COURSE,
  replicasBinding,
  requestsOn,
} from "../../../inspect/swarm/recreate-overlay.ts";
import type { SwarmState } from "../../../inspect/swarm/state.ts";
import type { Lab } from "../../../lab/lab.ts";
import { VXLAN_ID_LIST } from "../../../swarm/api/network-extras.ts";
import type { NetworkObject, ServiceObject } from "../../../swarm/api/objects.ts";
import { dockerdOf } from "../../../swarm/dockerd/dockerd.ts";
import type { Change, Member } from "../../deployment/deployment.ts";
import type { Facts, Premises } from "../../deployment/facts.ts";
import { SWARM_ITSELF } from "./contents.ts";
import { AWAIT_LEADER, NODE_TASKS } from "./node-steps.ts";
import { SERVICE_LABEL } from "./volume-guard.ts";

/** The time that tasks get to start before they count as stuck, in seconds. */
const START_LIMIT_S = 60;
const NAME = "{{$.Spec.Name}}";

/** Divides a template into arguments, between which a script can break its line. */
const partsOf = (template: string): string[] => template.match(/.{1,90}(?=\{\{|$)|.{1,90}/gs)!;

/** Returns the query that prints a template for each object of a kind. */
const each = (kind: string, template: string): string => command("each", kind, ...partsOf(template));
const EACH = shellFunction("each KIND TEMPLATE... prints the joined template for each object of that kind.", [
  "kind=$1; shift",
  'ids=$(docker "$kind" ls -q) || return',
  '[ -z "$ids" ] || docker "$kind" inspect -f "$(printf %s "$@")" $ids',
]);
const TASKS = shellFunction("tasks TEMPLATE prints a template for each task that should run.", [
  'docker service ls -q | xargs -r docker service ps -f desired-state=running --format "$1"',
]);

/** A node that has just booted is `pending` until it reaches a manager, which the fault may prevent. */
const AWAIT_MANAGER = [
  `settled() { [ "$(docker info -f '{{.Swarm.LocalNodeState}}')" != pending ]; }`,
  `retry ${START_LIMIT_S} settled`,
];

/** Returns the template that prints a line for each item of a list. */
const lineFor = (list: string, text: string): string => `{{range ${list}}}${text}{{println}}{{end}}`;

/** Returns the filter that replaces the IDs of a listing with names. */
const naming = (listing: string, name: string): string =>
  `sed "$(docker ${listing} --format 's/{{.ID}}/{{.${name}}}/')"`;

const same = (query: string, lines: readonly string[], filter?: string): Facts => ({
  query,
  lines,
  relation: "same",
  ...(filter && { filter }),
});

/** Returns the fact that the real list has at least these lines; none without lines. */
const including = (query: string, lines: readonly string[], filter?: string): Facts[] =>
  lines.length === 0 ? [] : [{ ...same(query, lines, filter), relation: "includes" }];

const neverGrowing = (facts: Facts): Facts => ({ ...facts, neverGrows: true });

const overlaysOf = ({ replica }: SwarmState): NetworkObject[] =>
  [...replica.networks.values()].filter(({ driver }) => driver === "overlay");

function nodeFacts({ replica }: SwarmState, rejoins: boolean): Facts[] {
  const nodes = [...replica.nodes.values()].filter(({ hostname }) => hostname !== "");
  const host = "{{$.Description.Hostname}}";
  const roles = same(
    each("node", `{{if .Description.Hostname}}the {{.Spec.Role}} ${host} ({{.Spec.Availability}}){{end}}`),
    nodes.map(
      ({ desiredRole, hostname, availability }) => `the ${desiredRole} ${hostname} (${availability})`,
    ),
  );
  const labels = same(
    each("node", lineFor("$k, $v := .Spec.Labels", `the label {{$k}}={{$v}} on ${host}`)),
    nodes.flatMap((node) =>
      [...node.labels].map(([key, value]) => `the label ${key}=${value} on ${node.hostname}`),
    ),
  );
  return rejoins ? [roles, neverGrowing(labels)] : [roles];
}

/** Returns lines about each service, each of which ends with its name. */
const ofServices = (
  { replica }: SwarmState,
  phrasesOf: (service: ServiceObject) => readonly string[],
): string[] =>
  [...replica.services.values()].flatMap((one) =>
    phrasesOf(one).map((phrase) => `${phrase} ${one.spec.name}`),
  );

function constraintFacts(swarm: SwarmState): Facts[] {
  const query = each(
    "service",
    `{{with .Spec.TaskTemplate.Placement}}${lineFor(".Constraints", `the constraint {{.}} of ${NAME}`)}{{end}}`,
  );
  const filter = pipeline(naming("node ls", "Hostname"), "sed -E 's/ *([=!]=) */\\1/'");
  const lines = ofServices(swarm, ({ spec }) =>
    spec.task.constraints.map(
      (text) =>
        `the constraint ${text.replace(/ *([=!]=) */, "$1").replace(/\w+$/, (id) => swarm.replica.nodes.get(id)?.hostname ?? id)} of`,
    ),
  );
  // A further constraint only narrows a task's choice, unless it names an ID that ends when its node leaves.
  return [
    ...including(query, lines, filter),
    {
      query,
      filter: `grep -i 'node.id' | ${filter}`,
      lines: lines.filter((one) => /node\.id/i.test(one)),
      relation: "within",
    },
  ];
}

/** The plan asks the cluster for the node of a single task. The nodes of several must be those of the lab. */
function dataFacts(swarm: SwarmState): Facts[] {
  return [...swarm.replica.services.values()].filter(hasLocalData).map((service) => {
    const { name } = service.spec;
    const places = dataPlaces(swarm, service);
    const where = (hostname: string): string => (isSingleTask(places) ? "one node" : hostname);
    return same(
      taskNodes(service),
      places.map(({ tasks, hostname }) => `the data of ${name} on ${where(hostname)} (tasks: ${tasks})`),
      pipeline(
        "grep .",
        ...(isSingleTask(places) ? ["sed 's/.*/one node/'"] : []),
        "sort",
        "uniq -c",
        command("sed", "-E", `s/ *([0-9]+) (.*)/the data of ${name} on \\2 (tasks: \\1)/`),
      ),
    );
  });
}

function serviceFacts(swarm: SwarmState): Facts[] {
  const mount = `{{if or (not .ReadOnly) (eq .Type "volume")}}the {{.Type}} mount {{if eq .Type "volume"}}{{.Source}}:{{end}}{{.Target}} of ${NAME}{{end}}`;
  return [
    same(
      "docker service ls --format 'the {{.Mode}} service {{.Name}}'",
      ofServices(swarm, ({ spec }) => [`the ${modeText(spec)} service`]),
    ),
    same(
      each("service", lineFor(".Spec.TaskTemplate.ContainerSpec.Mounts", mount)),
      ofServices(swarm, ({ spec }) =>
        (spec.task.mounts ?? [])
          .filter(({ readOnly, type }) => type === "volume" || (!readOnly && type !== "tmpfs"))
          .map(
            ({ type, source, target }) =>
              `the ${type} mount ${type === "volume" ? `${source}:` : ""}${target} of`,
          ),
      ),
      "sed '/^the tmpfs /d'",
    ),
  ];
}

/** The plan holds no service on its node for a remote volume, so the real one must be remote too. */
function remoteVolumeFacts(swarm: SwarmState): Facts[] {
  const lines = ofServices(swarm, ({ spec }) =>
    (spec.task.mounts ?? [])
      .filter((one) => one.type === "volume" && one.source !== "" && !isLocal(one))
      .map(({ target }) => `a remote volume at ${target} of`),
  );
  const driver = `{{with .VolumeOptions}}{{with .DriverConfig}}{{.Name}}:{{index .Options "type"}}{{end}}{{end}}`;
  const mount = `${driver} a remote volume at {{.Target}} of ${NAME}`;
  const query = each("service", lineFor(".Spec.TaskTemplate.ContainerSpec.Mounts", mount));
  const filter = "sed -En -e 's/^[^ ]*(nfs|cifs)[^ ]* //p' -e '/^(local)?:/d' -e 's/^[^ ]+:[^ ]* //p'";
  return including(query, lines, filter);
}

const modeText = ({ replicas, job }: ServiceObject["spec"]): string =>
  `${replicas === null ? "global" : "replicated"}${job === undefined ? "" : " job"}`;

/** What takes a service off its networks, and puts it back. */
function attachmentFacts(swarm: SwarmState): Facts[] {
  const port = "the {{.PublishMode}} port {{.PublishedPort}}:{{.TargetPort}}/{{.Protocol}}";
  const network =
    "the network {{.Target}}{{range .Aliases}},alias={{.}}{{end}}{{range $k, $v := .DriverOpts}},{{$k}}={{$v}}{{end}}";
  return [
    same(
      each("service", lineFor(".Endpoint.Ports", `${port} of ${NAME}`)),
      ofServices(swarm, ({ ports }) =>
        ports.map((one) => `the ${one.mode} port ${one.publishedPort}:${one.targetPort}/${one.protocol} of`),
      ),
    ),
    same(
      each("service", lineFor(".Spec.TaskTemplate.Networks", `${network} of ${NAME}`)),
      ofServices(swarm, ({ spec: { task } }) =>
        task.networks.flatMap((id) => {
          const target = swarm.replica.networks.get(id);
          const aliases = (task.aliases?.get(id) ?? []).map((alias) => `alias=${alias}`);
          const options = [...(task.networkOptions?.get(id) ?? [])].map((pair) => pair.join("=")).sort();
          return target?.driver === "overlay"
            ? `the network ${[target.name, ...aliases, ...options].join()} of`
            : [];
        }),
      ),
      `sed -n "$(docker network ls --no-trunc -f driver=overlay --format 's/{{.ID}}/{{.Name}}/p')"`,
    ),
    {
      query: each(
        "service",
        `{{with .Spec.UpdateConfig}}{{if eq .Order "start-first"}}the order start-first of ${NAME}{{end}}{{end}}`,
      ),
      lines: ofServices(swarm, ({ spec }) =>
        spec.update.order === "start-first" ? ["the order start-first of"] : [],
      ),
      relation: "within",
    },
  ];
}

/** Another overlay matters only through its users, which are compared anyway, unless the plan `deletesAll`. */
function networkFacts(overlays: readonly NetworkObject[], deletesAll: boolean): Facts[] {
  const names = overlays.map(({ name }) => JSON.stringify(name)).join(" ");
  const isCompared = deletesAll ? 'eq .Driver "overlay"' : `and (eq .Driver "overlay") (eq .Name ${names})`;
  const query = (template: string): string => each("network", `{{if ${isCompared}}}${template}{{end}}`);
  const settings = [
    "the network {{.Name}}{{if .Attachable}} --attachable{{end}}{{if .Internal}} --internal{{end}}{{if .EnableIPv6}} --ipv6{{end}}",
    "{{range .IPAM.Config}}{{with .IPRange}} --ip-range {{.}}{{end}}{{end}}{{println}}",
    lineFor("$k, $v := .Options", "the option {{$k}}={{$v}} of {{$.Name}}"),
    lineFor("$k, $v := .Labels", "the label {{$k}}={{$v}} of {{$.Name}}"),
  ];
  const lines = overlays.flatMap(({ name, attachable, internal, extras, options, labels }) => [
    [
      `the network ${name}`,
      attachable && "--attachable",
      internal && "--internal",
      extras?.ipv6 && "--ipv6",
      extras?.range && `--ip-range ${extras.range}`,
    ]
      .filter(Boolean)
      .join(" "),
    ...[...options]
      .filter(([key]) => key !== VXLAN_ID_LIST)
      .map((pair) => `the option ${pair.join("=")} of ${name}`),
    ...[...labels].map((pair) => `the label ${pair.join("=")} of ${name}`),
  ]);
  const subnets = overlays.flatMap(({ name, wantedSubnet: wanted }) =>
    wanted ? `the subnet ${formatCidr(wanted.addr, wanted.prefixLen)} of ${name}` : [],
  );
  return [
    // Docker 29 prints an absent range as `invalid Prefix`.
    same(query(settings.join("")), lines, "sed -e /vxlanid_list/d -e 's/ --ip-range invalid Prefix//g'"),
    ...including(query(lineFor(".IPAM.Config", "the subnet {{.Subnet}} of {{$.Name}}")), subnets),
  ];
}

/** A fix that stops a service without asking for its number of replicas starts the lab's number. */
const replicaFacts = ({ spec: { name, replicas } }: ServiceObject): Facts =>
  same(
    command(
      "docker",
      "service",
      "inspect",
      "-f",
      `{{.Spec.Mode.Replicated.Replicas}} replicas of ${NAME}`,
      name,
    ),
    [`${replicas} replicas of ${name}`],
  );

/** A new swarm gets only what the commands of the lab file create. The values of variables may be secret, and are not read. */
function creationFacts(swarm: SwarmState): Facts[] {
  const { secrets, configs } = swarm.replica;
  const container = ".Spec.TaskTemplate.ContainerSpec";
  return [
    ...Object.entries({ secret: secrets, config: configs }).map(([kind, all]) =>
      same(
        `docker ${kind} ls --format 'the ${kind} {{.Name}}'`,
        [...all.values()].map(({ name }) => `the ${kind} ${name}`),
      ),
    ),
    same(
      each(
        "service",
        `the image {{${container}.Image}} of ${NAME}{{println}}{{with .Spec.Mode.Replicated}}{{.Replicas}} replicas of ${NAME}{{end}}{{println}}${lineFor(`${container}.Env`, `the variable {{index (split . "=") 0}} of ${NAME}`)}`,
      ),
      ofServices(swarm, ({ spec: { task, replicas, job } }) => [
        `the image ${task.image.replace(/@.*/, "").replace(/:latest$/, "")} of`,
        ...(replicas === null || job !== undefined ? [] : [`${replicas} replicas of`]),
        ...(task.env ?? []).map((one) => `the variable ${one.split("=")[0]} of`),
      ]),
      "sed -e 's/@[^ ]*//' -e 's/:latest / /'",
    ),
  ];
}

/** An update that waits for a task which cannot start would never end, while other services are off their networks. */
function stuckTasks(swarm: SwarmState): Facts {
  return {
    query: "tasks '{{.Name}} {{.CurrentState}}'",
    filter: pipeline(
      command("grep", "-viE", `^$| (${ON_COURSE.join("|")}) `),
      "sed 's/\\(.*\\)\\.[^.]* .*/a task that does not run, of \\1/'",
    ),
    lines: ofServices(swarm, (one) => (converges(swarm, one) ? [] : ["a task that does not run, of"])),
    relation: "within",
  };
}

/** A stopped container cannot start once its network is replaced. A worker does not list an overlay that only such containers use. */
function containerFacts(swarm: SwarmState, machine: string, touched: readonly NetworkObject[]): Facts {
  const list = (networks: string, flags: string): string =>
    `for net in ${networks}; do docker ps ${flags} "network=$net" --format "{{if not (.Label \\"${SERVICE_LABEL}\\")}}the container {{.Names}} on $net{{end}}" || exit; done`;
  const names = touched.filter(({ ingress }) => !ingress).map(({ name }) => name);
  const queries = [
    list("$(docker network ls -f driver=overlay --format '{{.Name}}')", "-f"),
    ...(names.length === 0 ? [] : [list(command(...names), "-a -f")]),
  ];
  const lines = overlaysOf(swarm).flatMap((network) =>
    requestsOn(swarm.lab, machine, network)
      .filter(({ state }) => state === "running" || touched.includes(network))
      .map(({ name }) => `the container ${name} on ${network.name}`),
  );
  return neverGrowing(same(queries.join("; "), lines, "sort -u"));
}

/** Returns the condition on a node's state. One that is not active in the lab may alternate between all other states of a member. */
function membershipTest(lab: Lab, { name, state }: Member): string {
  if (state === "absent") return 'eq .Swarm.LocalNodeState "active"';
  return dockerdOf(lab.machine(name))!.membership?.supervisor.state === "active"
    ? 'eq .Swarm.LocalNodeState "active" "pending"'
    : 'ne .Swarm.LocalNodeState "inactive"';
}

function localFacts(swarm: SwarmState, member: Member): Facts[] {
  const { state } = member;
  const membership = same(
    `docker info -f '{{if ${membershipTest(swarm.lab, member)}}}this machine in the swarm{{end}}'`,
    state === "absent" ? [] : ["this machine in the swarm"],
  );
  return state === "lost" ? [] : [membership];
}

export function premisesOf(
  swarm: SwarmState,
  members: readonly Member[],
  changes: readonly Change[],
): Omit<Premises, "isLate"> {
  const steps = changes.flatMap((change) => change.steps);
  const isNew = changes.some(({ loses }) => loses?.includes(SWARM_ITSELF));
  const rejoins = steps.some(({ object }) => object === NODE_TASKS);
  const isChanged = (name: string): boolean =>
    steps.some((one) => isKind(one, "workload") && one.object === name);
  const touched = overlaysOf(swarm).filter(({ name }) => isNew || isChanged(name));
  const replaces = isNew || touched.length > 0;
  const rescaled = [...swarm.replica.services.values()].filter(
    (one) =>
      !isNew &&
      isScalable(one) &&
      isChanged(one.spec.name) &&
      mustStop(one, touched) &&
      !steps.some(({ binds }) => binds === replicasBinding(one)),
  );
  const autolock = same(
    "docker info -f '{{if .Swarm.Cluster.Spec.EncryptionConfig.AutoLockManagers}}autolock{{end}}'",
    swarm.replica.cluster!.unlockKey === "" ? [] : ["autolock"],
  );
  // The tasks of a node that the fault has cut off start only after its repair.
  const stuck = replaces && members.every(({ state }) => state !== "lost") ? [stuckTasks(swarm)] : [];
  const isSteady = "! tasks '{{.CurrentState}}' | grep -qv -e ^Running -e ^Pending";
  return {
    nodes: members
      .filter(({ name }) => dockerdOf(swarm.lab.machine(name))?.isDown === false)
      .map((one) => ({
        machine: one.name,
        setUp: one.state === "ready" ? AWAIT_MANAGER : [],
        facts: [
          ...localFacts(swarm, one),
          ...(rejoins || replaces ? [containerFacts(swarm, one.name, touched)] : []),
        ],
      })),
    cluster: {
      machine: swarm.manager,
      uses: [EACH, TASKS, AWAIT_LEADER],
      setUp: [
        AWAIT_LEADER.name,
        // A service that has just changed has no tasks yet.
        "sleep 2",
        `steady() { ${isSteady}; }`,
        `retry ${START_LIMIT_S} steady`,
      ],
      facts: [
        ...nodeFacts(swarm, rejoins),
        ...serviceFacts(swarm).map(neverGrowing),
        ...remoteVolumeFacts(swarm),
        ...constraintFacts(swarm),
        ...dataFacts(swarm),
        ...(replaces ? [...attachmentFacts(swarm).map(neverGrowing), ...networkFacts(touched, isNew)] : []),
        ...rescaled.map(replicaFacts),
        ...stuck,
        ...(isNew ? creationFacts(swarm) : []),
        ...(isNew || steps.some((one) => isKind(one, "daemon")) ? [autolock] : []),
      ],
    },
  };
}
