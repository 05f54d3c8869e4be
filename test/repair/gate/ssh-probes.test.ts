/** Logins that never reach the sshd of their server. */
import { expect, test } from "vitest";
import { type Login, probeLogins } from "../../../src/repair/gate/ssh-probes.ts";
import { changed, ip, paused, ROUTED, startLab } from "../../support/labs.ts";

const { lab } = paused(startLab(ROUTED));

test.each<[Pick<Login, "client" | "device">, string, boolean]>([
  [{ client: "app" }, "db$ true", true],
  [{ client: "app" }, "db$ ip route replace default via 10.2.0.7", false],
  [{ client: "app" }, "r1$ iptables -t nat -A PREROUTING -j DNAT --to 10.2.0.2", false],
  [{ client: ip("10.2.0.7"), device: "gone" }, "db$ true", false],
])("a login from %j after `%s` is served: %s", (client, line, isServed) => {
  expect(
    changed(lab, line, () => probeLogins(lab, [{ ...client, server: "db", address: ip("10.2.0.10") }])),
  ).toEqual([{ isServed, isFiltered: false }]);
});

test("no login needs no server", () => expect(probeLogins(lab, [])).toEqual([]));
