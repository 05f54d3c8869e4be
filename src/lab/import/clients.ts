/** Chooses the addresses of the clients of imported hosts, so that no rule treats them specially. Addresses are unsigned. */

import type { NetDevice } from "../../engine/core/net-device.ts";
import { addressesOf } from "../../engine/ctl/address.ts";
import { parseIp4, prefixToMask } from "../../engine/wire/address.ts";
import type { NodeDump } from "./dump.ts";
import { isDefault, routesThrough } from "./entrances.ts";

type Span = readonly [first: number, last: number];

const MENTION = /(?<![\d.])(\d+\.\d+\.\d+\.\d+)(?:\/(\d\d?)\b|-(\d+\.\d+\.\d+\.\d+))?/g;
/** A range for documentation, and then public addresses, because many firewalls drop the former. */
const REMOTE: readonly Span[] = [
  [0xc6336481, 0xc63364c8],
  [0x0b000001, 0x63fffffe],
];
/** A range of this size stands for everyone. */
const EVERYONE = 2 ** 30;

const spanOf = (addr: number, prefixLen: number): Span => [
  (addr & prefixToMask(prefixLen)) >>> 0,
  (addr | ~prefixToMask(prefixLen)) >>> 0,
];

export class ClientAddresses {
  /** The addresses and ranges in the dumps, by descending end. */
  private readonly mentioned: Span[] = [];
  /** The client behind the default gateway. */
  readonly remote: number;

  constructor(dumps: readonly NodeDump[]) {
    for (const { sections } of dumps.flatMap(({ namespaces }) => namespaces))
      for (const { text } of sections.values())
        for (const [, first, length = "32", last] of text.matchAll(MENTION)) {
          const span = spanOf(parseIp4(first) ?? 0, Math.min(32, Number(length)));
          this.mentioned.push(last === undefined ? span : [span[0], (parseIp4(last) ?? 0) >>> 0]);
        }
    this.mentioned.sort((a, b) => b[1] - a[1]);
    this.remote = this.stranger([]);
  }

  /** Returns the clients on the link of each device of one namespace. Each device has at least one, and shares none. */
  onLinks(devices: readonly NetDevice[]): number[][] {
    const taken: number[] = [];
    return devices.map((dev) => {
      const found = this.neighbours(dev, taken);
      if (found.length === 0) found.push(this.stranger([...taken, this.remote]));
      taken.push(...found);
      return found;
    });
  }

  private neighbours(dev: NetDevice, taken: readonly number[]): number[] {
    const own = addressesOf(dev);
    const used = [...taken, ...own.map(({ local }) => local >>> 0)];
    const within = (addr: number, prefixLen: number): number[] => {
      const [first, last] = spanOf(addr, prefixLen);
      const hosts: Span = prefixLen < 31 ? [first + 1, last - 1] : [first, last];
      // A full subnet has only known neighbours. If a rule names a part of the subnet, the rest needs one too.
      return [
        this.highest(hosts, 1, used) ?? this.highest(hosts, 0, used),
        this.highest(hosts, last - first, used),
      ].filter((one) => one !== null);
    };
    const connected = own.flatMap(({ address, prefixLen }) => within(address, prefixLen));
    const routes = routesThrough(dev);
    if (connected.length > 0 || routes.some(isDefault)) return [...new Set(connected)];
    const [widest] = routes.sort((a, b) => a.prefixLen - b.prefixLen);
    return widest === undefined ? [] : [...new Set(within(widest.dst, widest.prefixLen))];
  }

  private stranger(taken: readonly number[]): number {
    const [first] = REMOTE.flatMap((span) => this.highest(span, EVERYONE - 1, taken) ?? []);
    return first ?? this.highest(REMOTE[1], 1, taken)!;
  }

  /** Returns the highest address of a span that is not taken, nor in a mentioned range of up to `maxSize` addresses. */
  private highest([first, last]: Span, maxSize: number, taken: readonly number[]): number | null {
    let found = last;
    for (const [from, to] of this.mentioned) {
      if (to < found || found < first) break;
      if (from <= found && to - from < maxSize) found = from - 1;
    }
    if (found < first) return null;
    return taken.includes(found) ? this.highest([first, found - 1], maxSize, taken) : found;
  }
}
