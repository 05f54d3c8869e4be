/** Lists all settings of a lab under keys that survive a reboot, so that two runs can be compared. */

import type { NetDevice } from "../../engine/core/net-device.ts";
import type { NetNs } from "../../engine/core/net-ns.ts";
import { xfrmPolicyDump, xfrmStateDump } from "../../engine/ctl/xfrm.ts";
import { wgOf } from "../../engine/drivers/wireguard/device.ts";
import { behaviourOf } from "../../engine/nat-gateway/presets.ts";
import { ipSetsOf } from "../../engine/netfilter/ipset/ip-sets.ts";
import { nftOf } from "../../engine/netfilter/nft/nft-table.ts";
import { xtOf } from "../../engine/netfilter/x-tables.ts";
import { stateCopy, stateId, tunnelText } from "../../inspect/causes/ipsec.ts";
import { objectAt, ruleObject } from "../../inspect/failure/object.ts";
import { nft, run, type Step, setGateway } from "../../inspect/fix/remedy.ts";
import { newChain, newPolicy } from "../../inspect/fix/rule-edits.ts";
import { wordsOf } from "../../inspect/fix/shell-line.ts";
import type { Lab } from "../../lab/lab.ts";
import { actsAsHost } from "../../lab/network/named-hosts.ts";
import { namespacesOf } from "../../lab/network/underlay.ts";
import { iptablesView, nftablesView, type RuleView, tableFamilyOf } from "../../lab/rules/view.ts";
import { policyIdText } from "../../userland/net/ip/ip-xfrm-format.ts";
import { optionsText } from "../../userland/net/ipset/types.ts";
import { chainProperties, namedChains } from "../../userland/net/nft/list.ts";
import { setProperties } from "../../userland/net/nft/list-set.ts";
import { named, parameterSetting, parametersOf, settingsOf } from "./changes.ts";
import { settingsIn } from "./configuration.ts";
import { setElements } from "./rule-settings.ts";
import type { Setting } from "./setting.ts";
import { wireguardOptions } from "./tunnel-settings.ts";

export interface Item extends Setting {
  readonly ns: NetNs;
}

/** In an order in which the settings can be made. */
export type Inventory = ReadonlyMap<string, Item>;

const FORWARDING = ["net.ipv4.ip_forward", "net.ipv6.conf.all.forwarding"];

function ipsec(ns: NetNs): Setting[] {
  const edit = (id: string, words: string): Step[] => run("ipsec", ns, id, "ip", "xfrm", ...wordsOf(words));
  const entry = (kind: string, id: string, text: string, set: Step[]): Setting => ({
    key: `ipsec ${id}`,
    object: objectAt(ns, "ipsec", id),
    code: "firewall",
    phrase: `the IPsec ${kind} \`${text}\``,
    set,
    unset: edit(id, `${kind} delete ${id}`),
    isExclusive: true,
  });
  return [
    ...xfrmStateDump(ns).map(({ spec }) =>
      entry("state", stateId(spec), stateId(spec), stateCopy(ns, "its peer", spec)),
    ),
    ...xfrmPolicyDump(ns).map((policy) => {
      const [id, { tmpl, priority, action }] = [policyIdText(policy, ns), policy.spec];
      const level = tmpl?.optional ? " level use" : "";
      const rest = tmpl
        ? `tmpl ${tunnelText(tmpl)} mode ${tmpl.mode ?? "transport"}${level}`
        : `action ${action}`;
      const text = `${id}${priority === 0 ? "" : ` priority ${priority}`} ${rest}`;
      return entry("policy", id, text, edit(id, `policy add ${text}`));
    }),
  ];
}

/** Only a policy that drops is listed, since an absent chain accepts too. */
const dropPolicy = (view: RuleView): Setting =>
  named(`the policy DROP in ${tableFamilyOf(view)} ${view.table} ${view.chain}`, {
    object: ruleObject(view),
    code: "firewall",
    unset: newPolicy(view, "ACCEPT"),
  });

const terminated = (statement: string): string => (statement.endsWith(";") ? statement : `${statement};`);

/** Lists the tables, chains and sets that rules need, with their policies and elements. */
function containers(ns: NetNs): Setting[] {
  const container = (text: string, set: Step[]): Setting =>
    named(`the ${text}`, { object: objectAt(ns, "lost-rules"), code: "firewall", set, isContainer: true });
  const native = nftOf(ns).tables.flatMap((table) => {
    const id = `${table.family} ${table.name}`;
    const declared = (kind: string, name: string, properties: readonly string[]): Setting => {
      const block = properties.length === 0 ? "" : ` { ${properties.map(terminated).join(" ")} }`;
      return container(`${kind} ${id} ${name}`, nft(ns, table, "add", kind, name + block));
    };
    return [
      container(`table ${id}`, nft(ns, table, "add", "table")),
      ...table.sets.map((set) =>
        declared(set.spec.data === null ? "set" : "map", set.name, setProperties(set)),
      ),
      ...namedChains(table).map((chain) => declared("chain", chain.name, chainProperties(chain, false))),
      ...table.chains.flatMap((chain) => (chain.drops ? dropPolicy(nftablesView(ns, chain, null, 0)) : [])),
    ];
  });
  const chains = xtOf(ns).tables.flatMap((table) =>
    table.chains.flatMap((chain) => {
      const view = iptablesView(chain, null, 0);
      if (chain.hook !== -1) return chain.policy === "DROP" ? dropPolicy(view) : [];
      return container(`chain ${chain.name} of ${table.family} ${table.name}`, newChain(view, chain.name));
    }),
  );
  const ipSets = ipSetsOf(ns).all();
  const names = new Set([...ipSets, ...nftOf(ns).tables.flatMap(({ sets }) => sets)].map(({ name }) => name));
  return [
    ...native,
    ...chains,
    ...ipSets.map(({ name, set }) =>
      container(
        `set ${name}`,
        run("iptables", ns, name, "ipset", "create", name, set.type.name, ...wordsOf(optionsText(set))),
      ),
    ),
    ...[...names]
      .flatMap((name) => setElements(ns, name))
      .map((listed) => {
        const set = listed.replace(listed.text).slice(1);
        return named(`the element \`${listed.text}\` in the set ${listed.object.key}`, { ...listed, set });
      }),
  ];
}

function gateway(lab: Lab, ns: NetNs): Setting[] {
  const settings = ns.name === "host" && lab.gateways.get(ns.kernel.name)?.settings;
  if (!settings) return [];
  const { like: _, outside: __, open = {}, public: publics = {}, ...others } = settings.options;
  const setting = (key: string, value: string, entry = ""): Setting => ({
    key: `gateway ${key} ${entry}`,
    object: objectAt(ns, "gateway", key),
    code: "nat-no-mapping",
    phrase: `the setting \`${key}=${value}\``,
    set: setGateway(ns.kernel.name, key, value),
  });
  return [
    ...Object.entries({ ...behaviourOf(settings.preset), ...others }).map(([key, value]) =>
      setting(key, `${value}`),
    ),
    ...Object.entries(publics).map(([host, address]) => setting("public", `${host}:${address}`, host)),
    ...Object.entries(open).map(([port, all]) => {
      const targets = [all]
        .flat()
        .flatMap((one) =>
          typeof one === "string"
            ? one
            : [one.to].flat().flatMap((to) => [one.from].flat().map((from) => `${to}@${from}`)),
        );
      return setting("open", targets.map((target) => `${port}:${target}`).join(), port);
    }),
  ];
}

function listed(lab: Lab, ns: NetNs): Setting[] {
  const { orchestrators } = lab;
  const isNode = orchestrators.nodes().some(({ name }) => name === ns.kernel.name);
  const isOwn = (dev: NetDevice | undefined): boolean =>
    !dev || !(orchestrators.isInternalDevice(dev) || orchestrators.isInternalDevice(dev.master ?? dev));
  const written = settingsIn(lab, ns);
  const forwarding = FORWARDING.filter((key) => ns.sysctl.has(key)).map(
    (key): Setting => ({ ...parameterSetting(ns, key, ns.sysctl.get(key)), code: "forwarding-off" }),
  );
  return [
    ...written.filter(({ object, dev }) => object.kind === "tunnel" && !wgOf(dev!)),
    ...ns
      .devices()
      .filter(isOwn)
      .map((dev) =>
        named(`the ${dev.ops.kind} device ${dev.name}`, {
          object: objectAt(ns, "interface", dev.name),
          code: "link-down",
          dev,
          isDevice: true,
        }),
      ),
    ...forwarding,
    ...[...parametersOf(ns)].map(([key, value]) => parameterSetting(ns, key, value)),
    ...settingsOf(ns).filter(({ dev }) => isOwn(dev)),
    ...ns
      .devices()
      .flatMap((dev) => wgOf(dev) ?? [])
      .flatMap(wireguardOptions),
    ...(isNode ? [] : ipsec(ns)),
    ...containers(ns).filter(
      ({ object }) => !(isNode && object.kind === "set" && object.key.startsWith("KUBE-")),
    ),
    ...written.filter(({ object }) => object.kind === "rule" || object.kind === "ipvs"),
    ...gateway(lab, ns),
  ];
}

export const inventoryOf = (lab: Lab): Inventory =>
  new Map(
    namespacesOf(lab)
      .filter((ns) => actsAsHost(lab, ns))
      .flatMap((ns) =>
        listed(lab, ns).map((one) => [`${ns.kernel.name}/${ns.name} ${one.key}`, { ...one, ns }]),
      ),
  );
