/** The nf_tables variant limits nested jumps. A rule that it rejects leaves a port open. */
import { execFileSync } from "node:child_process";
import { expect, test } from "vitest";
import { createLab } from "../../../src/index.ts";
import { requires } from "../../support/requires.ts";

/** Builds one nest in several orders, and prints each command that fails. */
const script = (variant: string): string => `
run() { iptables-${variant} "$@" 2>/dev/null || echo "$*"; }
for i in $(seq 17); do run -N C$i; done
run -A INPUT -j C1
for i in $(seq 16); do run -A C$i -j C$((i + 1)); done
run -A OUTPUT -j C15
run -A C15 -g C17
run -F INPUT
run -I C15 -j C16
run -A INPUT -j C3
run -A FORWARD -j C2
printf '*filter\\n-A INPUT -j C2\\nCOMMIT\\n' | iptables-${variant}-restore -n 2>/dev/null || echo restore`;

const ROWS = [
  ["legacy", ""],
  ["nft", "-A C15 -j C16\n-A C15 -g C17\n-A FORWARD -j C2\nrestore\n"],
];

test.each(ROWS)("iptables-%s in a lab", (variant, failures) => {
  const lab = createLab({
    topology: { segments: { lan: { subnet: "10.0.0.0/24" } }, machines: { m: { lan: "10.0.0.1" } } },
  });
  lab.shell("m", `update-alternatives --set iptables /usr/sbin/iptables-${variant}`);
  expect(lab.shell("m", script(variant)).stdout).toBe(failures);
});

test.each(ROWS)("iptables-%s in Linux", requires("netns", "iptables-legacy"), (variant, failures) => {
  expect(execFileSync("unshare", ["-n", "sh", "-c", script(variant)], { encoding: "utf8" })).toBe(failures);
});
