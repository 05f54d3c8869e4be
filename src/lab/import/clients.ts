/** Chooses the addresses of the clients of imported hosts, so that no rule treats them specially.  */

import type { NetDevice } from "../../engine/core/net-device.ts";
import { parseIp4 } from "../../engine/wire/address.ts";
import type { IpFamily } from "../../engine/wire/ip-address.ts";
import type { IpSpan } from "../../engine/wire/ip-number.ts";
import {
  compareNumbers,
  distance,
  type IpNumber,
  ip6SpansIn,
  ipNumber,
  parseIpNumber,
  parseIpSpan,
  plus,
  prefixSpan,
} from "../../engine/wire/ip-number.ts";
import type { NodeDump } from "./dump.ts";
import { isDefault, routesThrough } from "./entrances.ts";
import { importsIpv6, routableAddresses } from "./families.ts";

const MENTION = /(?<![\d.])(\d+\.\d+\.\d+\.\d+)(?:\/(\d\d?)\b|-(\d+\.\d+\.\d+\.\d+))?/g;
/** A range for documentation, and then public addresses, because many firewalls drop the former. */
const REMOTE = {
  4: ["198.51.100.129-198.51.100.200", "11.0.0.1-99.255.255.254"],
  6: ["2001:db8:ffff::100-2001:db8:ffff::200", "2400::1-2c00::200"],
};
/** A range of this size stands for everyone. */
export const EVERYONE = { 4: 2 ** 30, 6: 2 ** 124 };
/** A neighbour is among so many first addresses of an IPv6 subnet if possible, because they are short. */
const SHORT_HOSTS = 0xfffe;

export const ip4SpansIn = (text: string): IpSpan[] =>
  [...text.matchAll(MENTION)].map(([, first, length = "32", last]) => {
    const span = prefixSpan(parseIp4(first) ?? 0, Math.min(32, Number(length)));
    return last === undefined ? span : [span[0], parseIpNumber(last) ?? 0];
  });

export class ClientAddresses {
  /** The addresses and ranges in the dumps, by descending end. */
  private readonly mentioned: IpSpan[];
  /** The client of each family behind the default gateway. */
  readonly remotes: Readonly<Record<IpFamily, IpNumber>>;

  constructor(dumps: readonly NodeDump[]) {
    const textsOf = (list: readonly NodeDump[]): string[] =>
      list
        .flatMap(({ namespaces }) => namespaces)
        .flatMap(({ sections }) => [...sections.values()].map(({ text }) => text));
    this.mentioned = [
      ...textsOf(dumps).flatMap(ip4SpansIn),
      ...textsOf(dumps.filter(importsIpv6)).flatMap(ip6SpansIn),
    ].sort((a, b) => compareNumbers(b[1], a[1]));
    this.remotes = { 4: this.stranger([], 4), 6: this.stranger([], 6) };
  }

  /** The IPv4 client behind the default gateway. */
  get remote(): number {
    return Number(this.remotes[4]);
  }

  /** Returns the clients on the link of each device of one namespace. Each device has at least one, and shares none. */
  onLinks(devices: readonly NetDevice[], family: IpFamily): IpNumber[][] {
    const taken: IpNumber[] = [];
    return devices.map((dev) => {
      const found = this.neighbours(dev, taken, family);
      if (found.length === 0) found.push(this.stranger([...taken, this.remotes[family]], family));
      taken.push(...found);
      return found;
    });
  }

  private neighbours(dev: NetDevice, taken: readonly IpNumber[], family: IpFamily): IpNumber[] {
    const own = routableAddresses(dev, family);
    const used = [...taken, ...own.map(({ local }) => ipNumber(local))];
    const within = (addr: number, prefixLen: number): IpNumber[] => {
      const [first, last] = prefixSpan(ipNumber(addr, family), prefixLen);
      const width = distance(first, last);
      const hosts: IpSpan = width > 1 ? [plus(first, 1), plus(last, -1)] : [first, last];
      const short: IpSpan =
        family === 6 && width > SHORT_HOSTS ? [hosts[0], plus(first, SHORT_HOSTS)] : hosts;
      // A full subnet has only known neighbours. If a rule names a part of the subnet, the rest needs one too.
      return [
        this.highest(short, 1, used) ?? this.highest(hosts, 0, used),
        this.highest(short, width, used) ?? this.highest(hosts, width, used),
      ].filter((one) => one !== null);
    };
    const connected = own.flatMap(({ address, prefixLen }) => within(address, prefixLen));
    const routes = routesThrough(dev, family);
    if (connected.length > 0 || routes.some(isDefault)) return [...new Set(connected)];
    const [widest] = routes.sort((a, b) => a.prefixLen - b.prefixLen);
    return widest === undefined ? [] : [...new Set(within(widest.dst, widest.prefixLen))];
  }

  private stranger(taken: readonly IpNumber[], family: IpFamily): IpNumber {
    const pools = REMOTE[family].map((text) => parseIpSpan(text)!);
    const [first] = pools.flatMap((span) => this.highest(span, EVERYONE[family] - 1, taken) ?? []);
    return first ?? this.highest(pools[1], 1, taken)!;
  }

  /** Returns the highest address of a span that is not taken, nor in a mentioned range of up to `maxSize` addresses. */
  private highest([first, last]: IpSpan, maxSize: number, taken: readonly IpNumber[]): IpNumber | null {
    let found = last;
    for (const [from, to] of this.mentioned) {
      if (to < found || found < first) break;
      if (from <= found && distance(from, to) < maxSize) found = plus(from, -1);
    }
    if (found < first) return null;
    return taken.includes(found) ? this.highest([first, plus(found, -1)], maxSize, taken) : found;
  }
}
