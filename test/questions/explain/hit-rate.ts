/** Judges `explain` on one lab. Its fix is checked independently, by appending it to the lab file. */
import { readFileSync } from "node:fs";
import { createLab, type FixCommand } from "../../../src/index.ts";
import { Prng } from "../../../src/util/prng.ts";
import { generateLab } from "./faults.ts";
import { FIREWALLS } from "./reported/firewalls.ts";
import { HEALTHY } from "./reported/healthy.ts";
import { MTU } from "./reported/mtu.ts";
import { NAT } from "./reported/nat.ts";
import { ROUTING } from "./reported/routing.ts";
import { SERVICES } from "./reported/services.ts";
import type { ReportedFault } from "./reported/sites.ts";
import { SWARM } from "./reported/swarm.ts";
import { TUNNELS } from "./reported/tunnels.ts";

export interface Verdict {
  /** The causes have the right codes and machines; for a healthy lab, there is no cause. */
  readonly isRight: boolean;
  /** `false` means a fix that is called verified and does not work. */
  readonly fix: "works" | "false" | "none";
  readonly summary: string;
  /** The causes, their certainty and whether there is a fix, as `reported/results.json` records them. */
  readonly result: string;
}

/** `fault` is one of FAULT_NAMES, or null for a healthy lab. */
export function judge(fault: string | null, seed: number, isSmall = false): Verdict {
  const prng = new Prng(seed, fault ?? "healthy");
  const { text, machine, command, cause } = generateLab(
    fault,
    (items) => items[prng.below(items.length)],
    isSmall,
  );
  const expected = cause === null ? /^$/ : new RegExp(`^${cause.code} on ${cause.machine}(,|$)`);
  return judgeLab(`${fault ?? "healthy"}, seed ${seed}`, text, { machine, command }, expected);
}

/** The labs with faults that users report, by name. */
export const REPORTED: Readonly<Record<string, ReportedFault>> = {
  ...FIREWALLS,
  ...HEALTHY,
  ...MTU,
  ...NAT,
  ...ROUTING,
  ...SERVICES,
  ...SWARM,
  ...TUNNELS,
};

export const RESULTS_FILE = new URL("reported/results.json", import.meta.url);
export const RECORDED: Readonly<Record<string, string>> = JSON.parse(readFileSync(RESULTS_FILE, "utf8"));

export function judgeReported(name: string): Verdict {
  const { topology, lines, request, causes } = REPORTED[name];
  const [, machine, command] = /^(\S+)\$ (.*)/.exec(request)!;
  return judgeLab(name, `---\n${topology}\n---\n${block(lines)}`, { machine, command }, causes);
}

const block = (lines: readonly string[]) => `\`\`\`console\n${lines.join("\n")}\n\`\`\`\n`;

function judgeLab(name: string, text: string, { machine, command }: FixCommand, expected: RegExp): Verdict {
  const { causes, fix } = createLab({ source: text, run: false }).explain(machine, command);
  const isRight = expected.test(causes.map((one) => `${one.code} on ${one.machine}`).join());
  const summary = `${name}: ${causes.map((one) => `${one.code} on ${one.machine}: ${one.message}`).join("; ")}`;
  const named = causes.map((one) => `${one.code} on ${one.machine} (${one.certainty})`);
  const result = [...named, fix?.verified ? "fixed" : "no fix"].join(", ");
  if (!fix?.verified) return { isRight, fix: "none", summary, result };
  // A fix holds no key, so the reader takes it from the peer.
  const key = /0x[\da-f]{40}/.exec(text)?.[0] ?? "<key>";
  const withKey = (line: string) =>
    line.includes("<key-file>")
      ? `echo <psk> >psk && ${line.replace("<key-file>", "psk")}`
      : line.replace("<key>", key);
  const lines = [...fix.commands, { machine, command }].map(
    (one) => `${one.machine}$ ${withKey(one.command)}`,
  );
  const { results } = createLab({ source: text + block(lines) });
  return { isRight, fix: results.at(-1)!.result.status === 0 ? "works" : "false", summary, result };
}
