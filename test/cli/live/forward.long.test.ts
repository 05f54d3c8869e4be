/** Sends real TCP and UDP traffic through `meshwire live --forward`. */
import { randomBytes } from "node:crypto";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { RealProgram } from "../../support/real-lab.ts";
import { requires } from "../../support/requires.ts";
import { BIN, meshwire, tempDirectory } from "../program.ts";
import { LAB_FILE, SMALL_LAB_FILE } from "./labs.ts";

const directory = tempDirectory();
writeFileSync(join(directory, "swarm.md"), LAB_FILE);
writeFileSync(join(directory, "small.md"), SMALL_LAB_FILE);

describe("a running lab", () => {
  const DESTINATIONS = ["n1:8080", "n1:9", "n1:8081", "n1:5353/udp", "n1:9/udp", "n1:7000", "n1:7001"];
  let live: RealProgram;
  beforeAll(async () => {
    const forwards = DESTINATIONS.flatMap((destination) => ["--forward", `0=${destination}`]);
    const lab = join(directory, "swarm.md");
    live = new RealProgram([process.execPath, BIN, "live", lab, "--from", "client", ...forwards]);
    await live.waitFor(/not repeatable[\s\S]*Press Ctrl-C/);
  });
  afterAll(() => live.kill("SIGKILL"));

  /** Returns the real port that leads to a port of n1. */
  const portOf = async (port: string) =>
    Number((await live.waitFor(new RegExp(`Forwarding 127.0.0.1:(\\d+) to 192.168.200.10:${port} `)))[1]);
  const curl = async (port: string) => new RealProgram(["curl", "-sS", `127.0.0.1:${await portOf(port)}`]);

  test("lets curl reach every replica through the ingress network", requires("curl"), async () => {
    const replies = [await (await curl("8080")).result, await (await curl("8080")).result];
    expect(replies.map(({ stdout }) => /web\d/.exec(stdout)?.[0]).sort()).toEqual(["web1", "web2"]);
  });

  test("carries a megabyte in each direction, up to the end of the stream", async () => {
    const data = randomBytes(500_000).toString("hex");
    connect(await portOf("7000"), "127.0.0.1")
      .end(data)
      .resume();
    expect((await text(connect(await portOf("7001"), "127.0.0.1"))) === data).toBe(true);
  });

  test("delivers the reply after the client has closed its sending direction", async () => {
    const socket = connect(await portOf("8080"), "127.0.0.1").end("GET / HTTP/1.0\r\n\r\n");
    expect(await text(socket)).toContain("Hostname: web");
  });

  test("resets a refused connection and prints the reason", requires("curl"), async () => {
    expect((await (await curl("9")).result).status).not.toBe(0);
    await live.waitFor(/client -> 192.168.200.10:9: Connection refused\n .*listen/);
  });

  test("names the rule that drops a connection", async () => {
    const socket = connect(await portOf("8081"), "127.0.0.1");
    const [, cause] = await live.waitFor(/:8081: No response\n((?: .*\n)+)/);
    socket.destroy();
    expect(cause).toMatch(/router/);
    expect(cause).toMatch(/FORWARD/);
  });

  test("returns UDP replies to the client that asked", async () => {
    const port = await portOf("5353/udp");
    const ask = async (question: string) => {
      const socket = createSocket("udp4");
      socket.send(question, port, "127.0.0.1");
      const [reply] = await once(socket, "message");
      socket.close();
      return /data=(\w+)/.exec(String(reply))?.[1];
    };
    expect(await Promise.all([ask("one"), ask("two")])).toEqual(["one", "two"]);
  });

  test("prints why a datagram was refused", async () => {
    const socket = createSocket("udp4");
    socket.send("hello", await portOf("9/udp"), "127.0.0.1", () => socket.close());
    expect(await live.waitFor(/:9\/udp: (.*)/)).toContain("Connection refused");
  });

  test("keeps a second lab from taking its port", async () => {
    const forward = `${await portOf("8080")}=b:80`;
    const { status, stderr } = meshwire(directory, ["live", "small.md", "--from", "a", "--forward", forward]);
    expect([status, stderr]).toEqual([2, expect.stringContaining("the port is in use")]);
  });

  test("ends with status 0 on SIGINT", async () => {
    live.kill("SIGINT");
    expect((await live.result).status).toBe(0);
  });
});
