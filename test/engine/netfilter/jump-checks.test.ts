/** A rule in a user's chain is checked against the hooks that reach it, in whichever order the jumps were added. */
import { expect, test } from "vitest";
import { startLab } from "../../check/labs.ts";

const live = startLab("segments: { lan: { subnet: 10.0.0.0/24 } }\nmachines: { m: { lan: 10.0.0.1 } }");
const ONLY_OUTPUT = "-A b -m owner --uid-owner 0";

// An exclamation mark precedes each command that fails.
test.each([
  `${ONLY_OUTPUT}; -A a -j b; -A OUTPUT -j a; !-A INPUT -j a; ${ONLY_OUTPUT}`,
  `${ONLY_OUTPUT}; -A INPUT -j a; !-A a -j b`,
  `-A INPUT -j a; -A OUTPUT -j b; -A a -j b; !${ONLY_OUTPUT}; !${ONLY_OUTPUT}; -D a 1; ${ONLY_OUTPUT}`,
  "-A a -j b; -A b -j a; !-A INPUT -j a; -F b; -A INPUT -j a; !-A b -j a",
  "-A a -j b; -A a -j b; -A INPUT -j a; !-A b -j OUTPUT",
])("%s", (commands) => {
  live.shell("m", "iptables -F; iptables -X; iptables -N a; iptables -N b");
  const marked = (command: string) =>
    live.shell("m", `iptables ${command}`).status === 0 ? command : `!${command}`;
  expect(commands.replaceAll("!", "").split("; ").map(marked).join("; ")).toBe(commands);
});
