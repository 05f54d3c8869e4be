/** Writes a network of dumps and guesses as a lab file. */
import { Document, visit } from "yaml";
import { formatIp4 } from "../../../engine/wire/address.ts";
import { groupBy } from "../../../util/group-by.ts";
import { wrap } from "../../../util/wrap.ts";
import type { Section } from "../plan.ts";
import { prose, section } from "../render.ts";
import { type Machine, type Network, prefixText, type Segment } from "./network.ts";

/** An entry of the lab key `undecided`. */
export interface MissingInput {
  readonly machine: string;
  readonly what: string;
  readonly remedy: string;
  readonly observed?: readonly string[] | undefined;
}

const segmentKeys = ({ subnet, subnet6, mtu }: Segment): object => ({
  ...(subnet !== null && { subnet: prefixText(subnet) }),
  ...(subnet6 !== undefined && { subnet6 }),
  ...(mtu !== undefined && { mtu }),
});

const BRIDGE_COMMANDS = [
  "modprobe br_netfilter",
  "ip link add br0 up type bridge",
  "for nic in eth0 eth1; do ip address flush dev $nic; ip link set $nic master br0; done",
];

/** The most common next hop is the default of a host. A router gets only the routes that it needs. */
function routesOf(network: Network, machine: Machine): { gateway: number | null; commands: string[] } {
  if (machine.isBridge) return { gateway: null, commands: BRIDGE_COMMANDS };
  const hops = [...network.nextHops(machine)].filter(([{ subnet }]) => subnet !== null);
  const [common] = groupBy(hops, ([, hop]) => `${hop}`).sort((a, b) => b.length - a.length);
  const gateway = machine.isRouter ? null : (common?.[0][1] ?? null);
  const commands = hops
    .filter(([, hop]) => hop !== gateway)
    .map(([{ subnet }, hop]) => `ip route add ${prefixText(subnet!)} via ${formatIp4(hop)}`);
  return { gateway, commands };
}

function machineKeys(network: Network, machine: Machine): object {
  const { dumped, nics, nat, isRouter } = machine;
  if (dumped !== undefined) {
    const moved = nics.flatMap(({ bridgedTo, segment, device }) =>
      bridgedTo || segment.isRepeated ? [[(bridgedTo ?? segment).name, device]] : [],
    );
    const observed = machine.observed.size > 0 && { observed: [...machine.observed] };
    return { import: dumped.path, listen: "dumped", ...Object.fromEntries(moved), ...observed };
  }
  const addresses = Object.fromEntries(
    nics.map(({ segment, address }) => [segment.name, formatIp4(address)]),
  );
  const { gateway } = routesOf(network, machine);
  if (!isRouter && !machine.isBridge)
    return { ...addresses, gateway: gateway === null ? "none" : formatIp4(gateway) };
  if (nat === undefined) return { ...addresses, forward: true };
  const keys = Object.entries(nat).filter(([, value]) => Object.keys(value).length > 0);
  return { ...addresses, nat: keys.length === 0 ? "linux" : { like: "linux", ...Object.fromEntries(keys) } };
}

function roleOf({ isRouter, isBridge, nat, nics }: Machine): string {
  if (isBridge) return `a filter in ${prefixText(nics[0].segment.subnet!)}, such as a security group`;
  const addresses = nics.map(({ address }) => formatIp4(address)).join(", ");
  return `the ${nat ? "NAT gateway" : isRouter ? "router" : "host"} at ${addresses}`;
}

function guessOf(machine: Machine): MissingInput {
  const { name, isRouter, isBridge, observed } = machine;
  const unknown = isRouter || isBridge ? "other rules and limits" : "routes, firewall and servers";
  return {
    machine: name,
    what: `${name} stands in for ${roleOf(machine)}; its ${unknown} are guesses`,
    remedy: `add the real machine's dump and run \`meshwire new\` again, or correct ${name} and delete its entry under \`undecided\``,
    ...(observed.size > 0 && { observed: [...observed] }),
  };
}

function frontMatter(network: Network, others: readonly MissingInput[]): string {
  const { segments, machines } = network;
  // A bridge receives no IP packets itself, so the machine behind it carries its doubt too.
  const bridged = machines.flatMap(({ name, nics }) =>
    machines
      .filter((one) => nics.some(({ bridgedTo }) => one.isBridge && bridgedTo === one.nics[1].segment))
      .map((bridge) => ({ ...guessOf(bridge), machine: name, observed: undefined })),
  );
  const undecided = [
    ...machines.filter(({ dumped }) => dumped === undefined).map(guessOf),
    ...bridged,
    ...others,
  ];
  const document = new Document({
    segments: Object.fromEntries(segments.map((segment) => [segment.name, segmentKeys(segment)])),
    machines: Object.fromEntries(machines.map((machine) => [machine.name, machineKeys(network, machine)])),
    ...(undecided.length > 0 && { undecided }),
  });
  visit(document, {
    Collection(key, collection, parents) {
      collection.flow = key === "value" && parents.length > 3;
    },
  });
  return `---\n${document.toString({ lineWidth: 0 })}---`;
}

function setupOf(network: Network, machine: Machine): Section {
  const { name, nics, facts, commands } = machine;
  const devices = nics.flatMap(({ aliases = [] }, i) =>
    aliases.map((alias) => `ip address add ${formatIp4(alias)}/32 dev eth${i}`),
  );
  const shown = facts.size === 0 ? "" : ` The captures show that ${[...facts].join("; ")}.`;
  const all = [...devices, ...routesOf(network, machine).commands, ...commands];
  return {
    text: `${name} stands in for ${roleOf(machine)}.${shown} The rest is a guess.`,
    steps: all.map((command) => ({ machine: name, command, expected: [] })),
  };
}

const INTRODUCTION = `The imported machines are copies of real ones. Built-in servers listen in place
of their programs. A machine under \`undecided\` is a guess: a request that passes
it is undecided, and so is a loss in it that \`observed\` does not list.`;

const REPAIR = `To try a repair, add its commands in a \`console\` block at the end of this file,
and then repeat the request with \`meshwire explain\` or \`meshwire check --to\`.`;

export function labText(
  title: string,
  network: Network,
  requests: readonly Section[] = [],
  doubts: readonly MissingInput[] = [],
): string {
  const part = (heading: string, blocks: readonly string[]): string[] =>
    blocks.length === 0 ? [] : [`## ${heading}`, ...blocks];
  const blocksOf = (one: Section): string[] =>
    one.steps.length > 0 ? section(one) : [wrap(prose(one.text), "")];
  const guessed = network.machines.filter(({ dumped }) => dumped === undefined);
  const links = network.segments.flatMap(({ name, fact, silentMtu }) => {
    const steps =
      silentMtu === undefined ? [] : [{ machine: "lab", command: `set ${name} mtu=${silentMtu}` }];
    return fact === undefined ? [] : { text: `The MTU of ${name} is from the captures: ${fact}.`, steps };
  });
  return `${[
    `${frontMatter(network, doubts)}\n# ${prose(title)}`,
    INTRODUCTION,
    ...part("Guesses", [...guessed.map((machine) => setupOf(network, machine)), ...links].flatMap(blocksOf)),
    ...part("Requests that failed in the captures", requests.flatMap(blocksOf)),
    ...part("Repairs", [REPAIR]),
  ].join("\n\n")}\n`;
}
