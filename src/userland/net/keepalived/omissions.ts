/** Reports the lines of a keepalived.conf that are ignored or not modelled, each for the traffic that it can change. */

import type { HookEntry } from "../../../engine/core/hooks.ts";
import type { NetNs } from "../../../engine/core/net-ns.ts";
import type { Meetings } from "../../../engine/core/notes.ts";
import { serviceList } from "../../../engine/ctl/ipvs.ts";
import { parseIp4 } from "../../../engine/wire/address.ts";
import { parseIp } from "../../../engine/wire/ip-address.ts";
import type { Machine } from "../../../host/machine.ts";
import { meetOnMachine } from "../../../host/machine-doubt.ts";
import { NotModelledError } from "../../../util/errors.ts";
import { IGNORED } from "../../../util/setting-table.ts";
import type { ToolContext } from "../../command/tool.ts";
import { BlockTraffic } from "./block-traffic.ts";
import type { ConfigFile, Statement } from "./blocks.ts";
import type { GroupConfig, InstanceConfig } from "./config.ts";
import type { Line } from "./lines.ts";
import { ELECTION, hasKeywords, KEEPALIVED_SUPPORT, keyOf, LAB_WIDE, LEFT_OUT } from "./support.ts";
import { find, globalsOf, itemsOf } from "./values.ts";

const MAX_MISTAKES = 5;

export const keywordName = (keyword: string): string => `keepalived's \`${keyword}\``;

const addressTexts = (block: Statement): string[] =>
  block.keyword === "virtual_server"
    ? block.args.slice(0, 1)
    : [...itemsOf(block, "virtual_ipaddress"), ...itemsOf(block, "virtual_ipaddress_excluded")].map(
        ({ keyword }) => keyword,
      );

const isIpv6Only = (block: Statement): boolean =>
  addressTexts(block).length > 0 && addressTexts(block).every((text) => text.includes(":"));

export class Omissions {
  private readonly ns: NetNs;
  private readonly machine: Machine;
  private readonly groups: readonly GroupConfig[];
  private readonly leftOut = new Map<Statement, NotModelledError>();
  private readonly instances = new Map<Statement, InstanceConfig>();
  private readonly traffic = new Map<Statement, BlockTraffic>();

  constructor({ ns, machine }: ToolContext, groups: readonly GroupConfig[]) {
    this.ns = ns;
    this.machine = machine;
    this.groups = groups;
  }

  /** The hooks that find the traffic of the blocks with a doubt. */
  get hooks(): HookEntry[] {
    return [...this.traffic.values()].flatMap(({ hooks }) => hooks);
  }

  /** Reads blocks. It leaves out one with a value that is not modelled, such as an IPv6 address. */
  read<T>(blocks: readonly Statement[], read: (block: Statement) => T): T[] {
    return blocks.flatMap((block) => {
      try {
        return [read(block)];
      } catch (error) {
        if (!(error instanceof NotModelledError)) throw error;
        this.leftOut.set(block, error);
        return [];
      }
    });
  }

  /** Adds the notes, when the daemon starts with these top-level statements. */
  note(statements: readonly Statement[], instances: readonly InstanceConfig[]): void {
    for (const top of statements) {
      const config = top.keyword === "vrrp_instance" && instances.find(({ name }) => name === top.args[0]);
      if (config) this.instances.set(top, config);
    }
    for (const top of statements) {
      const error = this.leftOut.get(top);
      if (error === undefined) this.noteKeyword(top, null, top);
      else this.noteLeftOut(top, error);
    }
  }

  /** Call it while the daemon runs, for a doubt that changes only which machine is the master of an instance. */
  meetInElection(meetings: Meetings, instance: InstanceConfig): void {
    const [block] = [...this.instances].find(([, config]) => config === instance)!;
    const isNew = !this.traffic.has(block);
    meetings.meetAlways();
    // The packets of another master never get here.
    meetings.narrow().meetAt(instance, () => instance.addresses.map(({ local }) => local));
    if (this.movesMore(block)) meetOnMachine(meetings, this.machine);
    else this.meetInBlock(meetings.narrow(), block);
    if (isNew) for (const hook of this.traffic.get(block)?.hooks ?? []) this.ns.hooks.register(hook);
  }

  /** Reports whether more than its own addresses follow the state of an instance. */
  private movesMore(block: Statement): boolean {
    return this.isGrouped(block) || find(block, "notify", "notify_master") !== undefined;
  }

  private isGrouped({ keyword, args }: Statement): boolean {
    return keyword === "vrrp_instance" && this.groups.some(({ members }) => members.includes(args[0]));
  }

  private noteLeftOut(block: Statement, { what }: NotModelledError): void {
    const { kernel, ipv6 } = this.ns;
    const meetings = kernel.noteIfMet(what, `its ${block.keyword} is left out`, "any");
    const hasScripts = block.block.some(({ keyword }) => /^(?:notify|quorum_)/.test(keyword));
    if (hasScripts || this.isGrouped(block)) meetOnMachine(meetings, this.machine);
    else if (isIpv6Only(block)) {
      if (ipv6 === null) return;
      meetings.meetAlways();
      // Only a request for one of its addresses is affected, which another machine may hold.
      meetings
        .narrow()
        .meetAt(block, () => addressTexts(block).flatMap((text) => parseIp(text.split("/")[0]) ?? []));
    } else if (block.keyword === "virtual_server") this.meetInBlock(meetings, block);
    // Nobody has the addresses, so their packets do not get here.
    else meetOnMachine(meetings, this.machine);
  }

  private noteKeyword(statement: Statement, owner: string | null, top: Statement): void {
    const { keyword, args, block } = statement;
    const key = keyOf(owner, keyword);
    const group = KEEPALIVED_SUPPORT.find(`${key} ${args[0]}`) ?? KEEPALIVED_SUPPORT.find(key)!;
    if (group.support === "not modelled" && group !== LEFT_OUT) {
      const meetings = this.ns.kernel.noteIfMet(keywordName(keyword), group.remark || IGNORED, group.effect);
      if (LAB_WIDE.includes(group)) meetOnMachine(meetings, this.machine);
      else if (ELECTION.includes(group)) meetings.meetIn(this.ns);
      else this.meetInBlock(meetings, top);
    }
    if (hasKeywords(keyword)) for (const inner of block) this.noteKeyword(inner, keyword, top);
  }

  /** Falls back to all packets of the namespace, if a block has no traffic of its own. */
  private meetInBlock(meetings: Meetings, block: Statement): void {
    const traffic = this.traffic.get(block) ?? this.trafficOf(block);
    if (traffic !== null) this.traffic.set(block, traffic);
    meetings.meetIn(traffic ?? this.ns);
  }

  private trafficOf(block: Statement): BlockTraffic | null {
    const addr = block.keyword === "virtual_server" ? parseIp4(block.args[0] ?? "") : null;
    if (addr !== null) return BlockTraffic.ofVirtualServer(addr, Number(block.args[1]) || 0);
    const addresses = this.instances.get(block)?.addresses ?? [];
    return addresses.length === 0 || this.movesMore(block) ? null : BlockTraffic.ofInstance(addresses);
  }
}

/** Call it while the daemon has no IPVS service. These global words act once, at its start or stop, but with a lasting effect. */
export function noteLastingWords(
  { ns, machine }: ToolContext,
  file: ConfigFile,
  moment: "start" | "stop",
): void {
  const keywords =
    moment === "start" ? ["lvs_flush"] : ["lvs_flush_on_stop", "lvs_flush_onstop", "shutdown_script"];
  for (const { keyword, args } of keywords.flatMap((one) => globalsOf(file, one))) {
    const isFlush = keyword !== "shutdown_script";
    if (isFlush && (args[0] === "VS" || serviceList(ns).length === 0)) continue;
    const { instead } = KEEPALIVED_SUPPORT.shortfall(keyOf("global_defs", keyword))!;
    meetOnMachine(ns.kernel.noteIfMet(keywordName(keyword), instead, isFlush ? "blocks" : "any"), machine);
  }
}

/** Notes the mistakes that keepalived reads past, and the `include` lines without a file. */
export function noteMistakes(machine: Machine, { mistakes }: ConfigFile, unmatched: readonly Line[]): void {
  const { kernel } = machine;
  const note = (text: string): void => kernel.notes.add(`keepalived on ${kernel.name} goes on after ${text}`);
  for (const mistake of [...mistakes].slice(0, MAX_MISTAKES)) note(`a mistake: ${mistake}`);
  if (mistakes.size > MAX_MISTAKES) note("further mistakes, which `keepalived -t` lists");
  for (const { text, where } of unmatched)
    if (/[*?[]/.test(text)) note(`an include without files: (${where}) ${text}`);
    // The real machine probably has the file.
    else
      meetOnMachine(
        kernel.noteIfMet(`keepalived's missing file ${text}`, "it is skipped", "any", "add it to the lab"),
        machine,
      );
}
