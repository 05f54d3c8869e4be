/** The rules that Docker would write on a host now: from the daemon's state, or from what a dump shows of it. */

import type { NetNs } from "../../engine/core/net-ns.ts";
import { routeDump } from "../../engine/ctl/route.ts";
import { formatIp, ipFamily, ipNetwork, isIp6 } from "../../engine/wire/ip-address.ts";
import { dumpOf } from "../../lab/dumped-netns.ts";
import type { Lab } from "../../lab/lab.ts";
import { realListenersOf } from "../../lab/listeners.ts";
import { type Attachment, addressesIn, attachmentsIn, contains } from "../../lab/network/underlay.ts";
import { exempts, lists, onlyValue, tests } from "../../lab/rules/conditions.ts";
import { isSourceNat, type RuleView, rulesOf } from "../../lab/rules/view.ts";
import { CONVENTIONS } from "../../lab/swarm/conventions.ts";
import { dumpedBridgeOptions } from "../../lab/swarm/dumps.ts";
import type { PortConfig } from "../../swarm/api/objects.ts";
import { TASK_LABEL } from "../../swarm/dockerd/container/task-container.ts";
import { dockerdOf } from "../../swarm/dockerd/dockerd.ts";
import { COMM as PROXY } from "../../swarm/network/docker-proxy.ts";
import { withoutIptables } from "../../swarm/network/host-firewall.ts";
import { GW_BRIDGE, writeIngressRules } from "../../swarm/network/ingress.ts";
import { FIREWALL_20_10 } from "../../swarm/profile/firewall-20-10.ts";
import { FIREWALL_28, FORWARD } from "../../swarm/profile/firewall-28.ts";
import { FIREWALL_29 } from "../../swarm/profile/firewall-29.ts";
import { chainExists, DOCKER, INGRESS, ISOLATION_1 } from "../../swarm/profile/iptables-ops.ts";
import type { BridgeRules, HostFirewall } from "../../swarm/profile/profile.ts";
import type { Reference } from "../causes/lost-rules.ts";
import { wait } from "../fix/remedy.ts";
import { chainsOf, writtenAfresh } from "../state/missing-rules.ts";
import { hasFleetingData } from "./local-data.ts";
import { ingressSandboxOf, meshRuleTest, portOfRule } from "./mesh-rules.ts";
import { containersOn, docker, dockerRestart, serviceOfContainer, swarmStateOf } from "./state.ts";

/** Tells the release by its chains, which survive a flush. Without any, the daemon may leave iptables alone. */
function firewallOf(host: NetNs): HostFirewall {
  if (chainExists(host, "filter", FORWARD))
    return chainExists(host, "filter", ISOLATION_1) ? FIREWALL_28 : FIREWALL_29;
  return chainExists(host, "filter", DOCKER) || chainExists(host, "nat", DOCKER)
    ? FIREWALL_20_10
    : withoutIptables(FIREWALL_20_10);
}

/** The options that leave no trace after a flush. Both are on by default, and both open traffic. */
const HIDDEN_OPTIONS = ["enable_icc", "enable_ip_masquerade"] as const;
type HiddenOption = (typeof HIDDEN_OPTIONS)[number];

/** Reads the options of a network from its remaining rules and from its containers' routes. */
function optionsOf(
  subnet: Attachment,
  nat: readonly RuleView[],
  filter: readonly RuleView[],
  hairpin: boolean,
  assumed: HiddenOption | undefined,
): BridgeRules {
  const { dev, addr, prefixLen } = subnet;
  const bridge = dev.name;
  const drops = filter.filter((rule) => rule.action === "DROP" && lists(rule, { in: bridge }));
  const members = dev.ns.kernel.namespaces.filter(
    (ns) => ns !== dev.ns && addressesIn(ns).some((one) => contains(subnet, one.addr)),
  );
  const isGateway = members.some((ns) =>
    routeDump(ns, ipFamily(addr)).some(({ gateway }) => gateway === addr),
  );
  const isOpened = filter.some(
    (rule) => rule.action !== "DROP" && lists(rule, { out: bridge }) && !tests(rule, "in"),
  );
  const isIsolated = drops.some((rule) => exempts(rule, "dst"));
  const wide = filter.find(
    (rule) =>
      rule.chain === DOCKER &&
      rule.action === "ACCEPT" &&
      lists(rule, { out: bridge }) &&
      !tests(rule, "dst"),
  );
  const snat = nat.find((rule) => isSourceNat(rule) && lists(rule, { src: addr }) && tests(rule, "out"));
  // Up to release 28, this rule accompanies masquerading.
  const skipsDnat = nat.some(
    (rule) => rule.chain === DOCKER && rule.action === "RETURN" && lists(rule, { in: bridge }),
  );
  const isFlushed = !nat.some((rule) => chainsOf(rule).includes(DOCKER));
  const showsIcc = filter.some(
    (rule) =>
      rule.action === "ACCEPT" && ["FORWARD", FORWARD].includes(rule.chain) && lists(rule, { in: bridge }),
  );
  // IPv6 is often routed, and then the nat table has only that rule.
  const isRouted =
    tests(wide, "protocol") ||
    (isIp6(addr) && skipsDnat && snat === undefined && !filter.some((rule) => rule.chain === DOCKER));
  return {
    bridge,
    family: ipFamily(addr),
    subnet: ipNetwork(addr, prefixLen),
    prefixLen,
    internal: bridge !== "docker0" && !isOpened && (isIsolated || !isGateway),
    icc:
      (showsIcc || assumed === "enable_icc") &&
      bridge !== GW_BRIDGE &&
      !drops.some((rule) => lists(rule, { out: bridge })),
    masquerade:
      snat !== undefined ||
      skipsDnat ||
      (isFlushed && assumed === "enable_ip_masquerade") ||
      bridge === GW_BRIDGE,
    hostAddress: snat?.nat?.minAddr ? formatIp(snat.nat.minAddr) : undefined,
    gatewayMode: isRouted ? "routed" : wide === undefined ? "nat" : "nat-unprotected",
    trusted: [],
    hairpin,
  };
}

/** Writes the ip6tables rules of a bridge, whose IPv4 rules show the options that the families share. */
function writeInferred6(
  { dev }: Attachment,
  ip4: BridgeRules,
  firewall: HostFirewall,
  ns: NetNs,
  assumed?: HiddenOption,
): void {
  const host = dev.ns;
  const subnet = addressesIn(host).find((one) => one.dev === dev && isIp6(one.addr));
  if (subnet === undefined) return;
  const [nat, filter] = [rulesOf(host, "nat", 6), rulesOf(host, "filter", 6)];
  const own = optionsOf(subnet, nat, filter, ip4.hairpin, assumed);
  const options = {
    ...own,
    internal: ip4.internal,
    icc: ip4.icc,
    masquerade: own.masquerade && ip4.masquerade,
  };
  firewall.addBridge(ns, options);
  const isFlushed = !nat.some((rule) => chainsOf(rule).includes(DOCKER));
  const addresses = host.kernel.namespaces.flatMap(addressesIn);
  for (const rule of isFlushed ? rulesOf(host, "nat") : nat) {
    const target = addresses.find(({ addr }) => rule.chain === DOCKER && addr === rule.nat?.minAddr);
    const dst = addresses.find((one) => one.dev === target?.dev && contains(subnet, one.addr))?.addr;
    // A port may be published over IPv4 only, so an IPv4 rule counts only if ip6tables still accepts its target.
    const isAccepted = (dport: number) =>
      filter.some((one) => one.chain === DOCKER && lists(one, { dst, dport }));
    for (const port of portOfRule(rule))
      if (dst !== undefined && port.hostIp === 0 && (!isFlushed || isAccepted(port.targetPort)))
        firewall.programPort(ns, options, port, dst, true);
  }
}

/** Reports whether a dumped node publishes its mesh ports like any others, as Docker does since 29.8. */
function publishesMesh(lab: Lab, host: NetNs, ports: readonly PortConfig[]): boolean {
  const isMesh = meshRuleTest(host);
  return (
    rulesOf(host, "nat").some((rule) => rule.chain === DOCKER && isMesh(rule)) ||
    realListenersOf(lab, host).some(
      ({ program, protocol, port }) =>
        program === PROXY && ports.some((one) => one.protocol === protocol && one.publishedPort === port),
    ) ||
    (firewallOf(host) === FIREWALL_29 &&
      !chainExists(host, "filter", INGRESS) &&
      !chainExists(host, "nat", INGRESS))
  );
}

function writeInferred(
  lab: Lab,
  host: NetNs,
  bridges: readonly Attachment[],
  ns: NetNs,
  assumed?: HiddenOption,
): void {
  const firewall = firewallOf(host);
  const [nat, filter] = [rulesOf(host, "nat"), rulesOf(host, "filter")];
  const hairpin = nat.some((rule) => tests(rule, "src-type") && lists(rule, { out: "docker0" }));
  firewall.start(ns, hairpin);
  // Older releases, and `"ip6tables": false`, create no chains there.
  const hasIp6 =
    [FIREWALL_28, FIREWALL_29].includes(firewall) &&
    (chainExists(host, "ip6 filter", FORWARD) || chainExists(host, "ip6 nat", DOCKER));
  if (hasIp6) firewall.start(ns, hairpin, 6);
  for (const bridge of bridges) {
    const dumped = dumpedBridgeOptions(dumpOf(lab, bridge.machine)!, bridge.dev.name);
    const options = { ...optionsOf(bridge, nat, filter, hairpin, assumed), ...dumped };
    // An idle network that has lost all its rules may or may not be internal.
    if (dumped === null && options.internal && !filter.some((rule) => lists(rule, { in: options.bridge })))
      continue;
    firewall.addBridge(ns, options);
    if (hasIp6)
      writeInferred6(bridge, options, firewall, ns, dumped?.masquerade ? "enable_ip_masquerade" : assumed);
    for (const rule of nat)
      if (rule.chain === DOCKER && rule.nat !== null && contains(bridge, rule.nat.minAddr))
        for (const port of portOfRule(rule)) firewall.programPort(ns, options, port, rule.nat.minAddr, true);
  }
  const sandbox = ingressSandboxOf(host);
  const gateway =
    sandbox && attachmentsIn(sandbox).find(({ addr }) => bridges.some((bridge) => contains(bridge, addr)));
  if (!gateway) return;
  const uplink = bridges.find((one) => contains(one, gateway.addr))!;
  const ports = rulesOf(sandbox, "mangle").flatMap(portOfRule);
  if (!publishesMesh(lab, host, ports)) {
    writeIngressRules(ns, uplink.dev.name, gateway.addr, ports, firewall);
    return;
  }
  const options = optionsOf(uplink, nat, filter, hairpin, assumed);
  const written = rulesOf(ns, "nat").filter(meshRuleTest(host)).flatMap(portOfRule);
  for (const port of ports)
    if (!written.some((one) => one.protocol === port.protocol && one.publishedPort === port.publishedPort))
      firewall.programPort(ns, options, port, gateway.addr, true);
}

/** After a restart, a container without a restart policy must be started by hand. The oldest comes first, to get its address again. */
function restartOf(lab: Lab, machine: string): Pick<Reference, "restart" | "losesData"> {
  const swarm = swarmStateOf(lab);
  const running = containersOn(lab, machine).filter(({ state }) => state === "running");
  const stopped = running
    .toReversed()
    .flatMap(({ name, options: { labels, autoRemove, restart } }) =>
      labels.has(TASK_LABEL) || autoRemove || /^(always|unless-stopped)$/.test(restart?.name ?? "")
        ? []
        : name,
    );
  const start =
    stopped.length === 0 ? [] : [...docker(machine, "containers", "start", ...stopped), ...wait(5)];
  return {
    restart: dockerRestart(lab, machine).map((one) => ({ ...one, steps: [...one.steps, ...start] })),
    losesData: running.some((container) => {
      const service = swarm && serviceOfContainer(swarm, container);
      return service ? hasFleetingData(swarm, service) : container.options.autoRemove;
    }),
  };
}

export function dockerReferences(lab: Lab, name: string): Reference[] {
  const machine = lab.machine(name);
  const dockerd = dockerdOf(machine);
  const bridges = attachmentsIn(machine.hostNs).filter(({ dev }) => CONVENTIONS.bridges.test(dev.name));
  if (dockerd === null ? bridges.length === 0 || dumpOf(lab, name) === undefined : dockerd.isDown) return [];
  const write = (assumed?: HiddenOption): NetNs =>
    writtenAfresh((fresh) => {
      if (dockerd === null) writeInferred(lab, machine.hostNs, bridges, fresh, assumed);
      else dockerd.controller.writeRules(fresh);
    });
  const ns = write();
  // Where docker-proxy serves a port, the DNAT rule leaves the bridge to it.
  const heldPorts = rulesOf(ns, "nat").flatMap(
    (rule) => (rule.action === "DNAT" && !tests(rule, "in") && onlyValue(rule, "dport")) || [],
  );
  const reference = { program: "Docker", ns, heldPorts, ...restartOf(lab, name) };
  if (dockerd !== null) return [reference];
  const guessed = bridges.filter(
    ({ dev }) => dev.name !== GW_BRIDGE && dumpedBridgeOptions(dumpOf(lab, name)!, dev.name) === null,
  );
  if (guessed.length === 0) return [reference];
  // The rule for `enable_icc=false` would be a guess too, and would close traffic.
  const applies = (rule: RuleView): boolean =>
    rule.action !== "DROP" || !guessed.some(({ dev }) => lists(rule, { in: dev.name, out: dev.name }));
  const guesses = HIDDEN_OPTIONS.map((option) => ({
    ns: write(option),
    assumption: `The dump does not show the network's option ${option}. If \`docker network inspect\` shows it as false, the request is meant to fail: do not add the rules`,
  }));
  return [{}, ...guesses].map((guess) => ({ ...reference, applies, ...guess }));
}
