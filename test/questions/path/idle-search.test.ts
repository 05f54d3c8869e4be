/** The search for an idle limit tries the timeouts of the path first. */
import { expect, test, vi } from "vitest";
import { IdleSearch } from "../../../src/questions/path/idle.ts";
import { timeout } from "./labs.ts";
import { probed, site, TCP } from "./probed.ts";

const { prober, routes } = probed(
  [`app$ iptables -A INPUT -m conntrack --ctstate NEW; ${timeout("tcp_timeout_established", 40)}`],
  TCP,
  site("nat: { like: gcp-nat, tcp: 10s }"),
);

test("with timeouts of 10 s and 40 s, two trials find the lower one", () => {
  const search = new IdleSearch(prober, routes, "serverFirst", 100);
  const trial = vi.spyOn(search, "trial");
  expect(search.limit()).toMatchObject({ seconds: 10, setting: "`tcp` of gcp-nat" });
  expect(trial).toHaveBeenCalledTimes(2);
});
