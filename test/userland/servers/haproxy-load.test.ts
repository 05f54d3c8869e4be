/** How HAProxy counts the load of a server that does not answer. */
import { expect, test } from "vitest";
import { tempDirectory } from "../../cli/program.ts";
import { HAPROXY, runLab } from "../../cli/real/lab.ts";

const directory = tempDirectory();
const REQUESTS = "client$ for i in $(seq 10); do curl -s -m 1 lb; done";

function withSilentServer(settings: string) {
  const h = `${HAPROXY}\n${settings}\nserver a 10.8.0.11:80\nserver b 10.8.0.12:80`;
  const commands = `a$ iptables -A INPUT -j DROP
    lb$ haproxy -D -f h
    ${REQUESTS} | grep -c Hostname
    lab$ wait 10m
    a$ iptables -F
    ${REQUESTS} | grep Hostname`;
  return runLab(directory, { commands, files: { h } });
}

test.each(["http", "tcp"])("leastconn avoids a server while it connects to it in mode %s", (mode) => {
  const [answered, later] = withSilentServer(`mode ${mode}\nbalance leastconn`).outputs;
  expect(answered).toBe("9");
  expect(later).toContain("Hostname: a");
});

test("connections that are being opened reach a server's maxconn", () => {
  const { lab } = withSilentServer("default-server maxconn 3");
  expect(lab.doubts("expected")).toMatchObject([{ what: expect.stringContaining("server maxconn") }]);
});
