/**
 * The TCPOPTSTRIP target (libxt_TCPOPTSTRIP.c, net/netfilter/xt_TCPOPTSTRIP.c) replaces TCP options with
 * NOPs.
 */

import { NF_DROP } from "../../../core/hooks.ts";
import type { Skb } from "../../../core/skb.ts";
import { parseNumber } from "../../../libxtables/names.ts";
import { parameterProblem } from "../../../libxtables/options.ts";
import { csumReplace2 } from "../../../wire/checksum.ts";
import { IPPROTO_TCP } from "../../../wire/ipv4.ts";
import { TCP_CHECK, TCP_HLEN, tcpDoff } from "../../../wire/tcp.ts";
import { TCPOPT_NOP } from "../../../wire/tcp-options.ts";
import { requireProtocol } from "../checks.ts";
import { XT_CONTINUE, type XtTarget } from "../extension.ts";
import { fragmentOffset, transportOffset } from "../packet.ts";

export interface TcpoptstripTarget {
  readonly name: "TCPOPTSTRIP";
  /** Option kinds in ascending order. */
  readonly options: readonly number[];
}

const NAMES: ReadonlyMap<string, number> = new Map([
  ["wscale", 3],
  ["mss", 2],
  ["sack-permitted", 4],
  ["sack", 5],
  ["timestamp", 8],
  ["md5", 19],
]);

function optionList(text: string): number[] {
  const options: number[] = [];
  for (const word of text.split(",")) {
    const option = NAMES.get(word) ?? parseNumber(word);
    if (option === null || option > 0xff) parameterProblem(`Bad TCP option value "${word}"`);
    if (option < 2) parameterProblem("Option value may not be 0 or 1");
    if (options.includes(option)) parameterProblem(`Option "${word}" already specified`);
    options.push(option);
  }
  return options.sort((a, b) => a - b);
}

/** Overwrites the selected options. Returns false if the header is malformed. */
function strip(strips: Uint8Array, skb: Skb): boolean {
  const { view, bytes, tail } = skb;
  const tcp = transportOffset(skb);
  if (tail - tcp < TCP_HLEN) return false;
  const length = tcpDoff(view, tcp);
  if (length < TCP_HLEN || tail - tcp < length) return false;
  for (let i = TCP_HLEN, size = 1; i < length - 1; i += size) {
    const kind = bytes[tcp + i];
    size = kind <= TCPOPT_NOP ? 1 : bytes[tcp + i + 1] || 1;
    if (i + size > length) break;
    if (strips[kind] === 0) continue;
    for (let j = i; j < i + size; j++) {
      const shift = j % 2 === 0 ? 8 : 0;
      csumReplace2(view, tcp + TCP_CHECK, bytes[tcp + j] << shift, TCPOPT_NOP << shift);
      bytes[tcp + j] = TCPOPT_NOP;
    }
  }
  return true;
}

export const TCPOPTSTRIP: XtTarget<TcpoptstripTarget> = {
  name: "TCPOPTSTRIP",
  family: "both",
  options: [{ name: "strip-options", arg: true }],
  init: () => ({ name: "TCPOPTSTRIP", options: [] }),
  parse: ({ value }) => ({ options: optionList(value) }),
  reads: () => "path",
  save: ({ options }) => (options.length === 0 ? "" : ` --strip-options ${options.join(",")}`),
  print: ({ options }, numeric) => {
    const nameOf = (option: number): string | number =>
      numeric ? option : ([...NAMES].find((entry) => entry[1] === option)?.[0] ?? option);
    return options.length === 0 ? "" : ` TCPOPTSTRIP options ${options.map(nameOf).join(",")}`;
  },
  table: "mangle",
  check: (_, ctx) => requireProtocol(ctx, IPPROTO_TCP, "TCPOPTSTRIP"),
  run: ({ options }) => {
    const strips = new Uint8Array(256);
    for (const option of options) strips[option] = 1;
    return (skb) => (fragmentOffset(skb) !== 0 || strip(strips, skb) ? XT_CONTINUE : NF_DROP);
  },
};
