/** Compares the reuse of NAT ports in TIME_WAIT with the host's kernel, on the loopback of a new namespace. */
import { execFileSync } from "node:child_process";
import { release } from "node:os";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { createLab } from "../../../src/index.ts";
import { requires, SYSTEM_PATH } from "../../support/requires.ts";

const REAL = fileURLToPath(new URL("real-port-reuse.ts", import.meta.url));
const SERVER = "127.0.0.3";
const RULE = `-t nat -A POSTROUTING -p tcp -d ${SERVER} -j SNAT --to-source 127.0.0.2:20000-20063`;
/** Opens a connection, and fails if it is still in SYN-SENT. */
const KEEP = `sleep 900 | nc ${SERVER} 80 & sleep 0.1; ! ss -tn | grep SYN-SENT`;
const TRIED = 150;
type Mode = "close" | "keep";

function emulated(profile: "docker-20.10" | "docker-29", mode: Mode): number {
  const lab = createLab({
    topology: { profile, segments: { lan: { subnet: "10.0.0.0/24" } }, machines: { m: { lan: "10.0.0.1" } } },
  });
  const server = `socat TCP-LISTEN:80,fork,bind=${SERVER} PIPE &`;
  expect(lab.shell("m", `iptables ${RULE}; ${server} sleep 1`).status).toBe(0);
  const client = mode === "close" ? `nc -z -w 1 ${SERVER} 80` : KEEP;
  let count = 0;
  while (count < TRIED && lab.shell("m", client).status === 0) count++;
  return count;
}

function real(mode: Mode): number {
  const script = `ip link set lo up; iptables-legacy -w ${RULE}; exec "$@"`;
  const args = ["--net", "sh", "-ec", script, "sh", process.execPath, REAL, SERVER, `${TRIED}`, mode];
  return Number(
    execFileSync("unshare", args, { env: { ...process.env, PATH: SYSTEM_PATH }, encoding: "utf8" }),
  );
}

test("only Linux 6.12 takes the ports of closed connections", () => {
  expect(emulated("docker-20.10", "close")).toBe(64);
  expect(emulated("docker-29", "close")).toBe(TRIED);
});

test.for(["close", "keep"] as const)(
  "as many connections succeed as on the host if clients %s them",
  requires("netns", "ip", "iptables-legacy"),
  (mode) => {
    // nf_nat_used_tuple_harder came with Linux 6.5.
    const reuses = release().localeCompare("6.5", "en", { numeric: true }) > 0;
    expect(emulated(reuses ? "docker-29" : "docker-20.10", mode)).toBe(real(mode));
  },
);
