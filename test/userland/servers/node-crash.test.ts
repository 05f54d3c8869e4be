/** What a cluster's load balancer reports when a node crashes. */
import { expect, test } from "vitest";
import { tempDirectory } from "../../cli/program.ts";
import { HAPROXY, runLab } from "../../cli/real/lab.ts";

const directory = tempDirectory();
const REQUESTS = "client$ for i in 1 2 3 4; do curl -s -m 2 lb; sleep 2; done";

test.each([
  ["4", "", "crash b", true],
  ["auto", "", "crash b", true],
  ["1", "", "crash b", false],
  ["4", "zone u 64k;", "crash b", false],
  ["4", "", "wait 1s", false],
])("least_conn with %s workers and '%s' after %s", (workers, zone, event, isUndecided) => {
  const n = `worker_processes ${workers}; events {} stream {
    upstream u { least_conn; ${zone} server a:80; server b:80; } server { listen 80; proxy_pass u; } }`;
  const commands = `lb$ nginx -c /root/n\nclient$ curl -s lb; curl -s lb\nlab$ ${event}\n${REQUESTS}`;
  const { lab } = runLab(directory, { commands, files: { n } });
  expect(lab.notes.omissions().some(({ effect }) => effect === "failover")).toBe(isUndecided);
});

test.each([
  ["1500ms", true],
  ["500ms", false],
])("max_fails with several workers and a connect timeout of %s", (timeout, isUndecided) => {
  const n = `worker_processes 4; events {} stream { proxy_connect_timeout ${timeout};
    upstream u { server a:80; server b:80; } server { listen 80; proxy_pass u; } }`;
  const commands = `lb$ nginx -c /root/n\nlab$ crash b\n${REQUESTS}`;
  const { lab } = runLab(directory, { commands, files: { n } });
  expect(lab.notes.omissions().some(({ effect }) => effect === "failover")).toBe(isUndecided);
});

test("TLS checks pass on the API server's port, and `balance source` leaves a failover undecided", () => {
  const servers = ["a", "b"].map((name) => `  server ${name} ${name}:6443 check ssl verify none`);
  const h = [HAPROXY, "  balance source", ...servers].join("\n");
  const commands = `a$ whoami --port 6443 &
    lb$ haproxy -D -f h
    client$ sleep 5; curl -s lb | grep Hostname`;
  const { lab, outputs } = runLab(directory, { commands, files: { h } });
  expect(outputs).toEqual(["Hostname: a"]);
  expect(lab.doubts("timely", 0)).toMatchObject([{ what: expect.stringContaining("`balance source`") }]);
  expect(lab.doubts("delivered", 0)).toEqual([]);
});
