/** The guards of the sandbox. A script stands for a proxy whose configuration runs commands. */
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import {
  chmodSync,
  closeSync,
  existsSync,
  openSync,
  readdirSync,
  readFileSync,
  writeFileSync,
} from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { join } from "node:path";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { canLimitProcesses } from "../../../src/cli/real/limits.ts";
import { requires } from "../../support/requires.ts";
import { BIN, tempDirectory } from "../program.ts";
import { runLab, writeLab } from "./lab.ts";

const directory = tempDirectory();
// Permissions must not be what protects the test's files.
chmodSync(directory, 0o777);
const program = join(directory, "proxy");
writeFileSync(program, '#!/bin/bash\nif [ "$1" = -v ]; then echo HAProxy version 1.0; else . "$1"; fi\n', {
  mode: 0o755,
});
const REAL = `haproxy=${program}`;
const PATIENCE = { timeout: 90_000, interval: 200 };

const inside = (script: string, before = "true"): string =>
  runLab(directory, { commands: `client$ ${before}; haproxy ./script`, files: { script } }, REAL).outputs[0];

function readProc(path: string): string {
  try {
    return readFileSync(`/proc/${path}`, "utf8");
  } catch {
    return "";
  }
}

function descendantsOf(pid: string): string[] {
  const children = readdirSync("/proc").filter(
    (one) => /^\d+$/.test(one) && readProc(`${one}/status`).includes(`PPid:\t${pid}\n`),
  );
  return [...children, ...children.flatMap(descendantsOf)];
}

describe("a real program", requires("tap", "sandbox", "bash"), () => {
  test("sees neither the user's files nor the user's variables", () => {
    writeFileSync(join(directory, "private"), "planted");
    vi.stubEnv("PRIVATE_VALUE", "planted");
    onTestFinished(() => void vi.unstubAllEnvs());
    const output = inside(`cat ${directory}/private 2>&1; env`, "export OWN=given");
    expect(output).toMatch(/No such file.*OWN=given/s);
    expect(output).not.toContain("planted");
  });

  test("writes only to its private root, as do the lab's paths", () => {
    const before = `mkdir -p ${directory}; echo "a'b" > /..${directory}/copied; echo c > "${directory}/it's"`;
    expect(inside(`cd ${directory}; echo d >written; cat copied it* written`, before)).toBe("a'b\nc\nd");
    for (const name of ["copied", "it's", "written"]) expect(existsSync(join(directory, name))).toBe(false);
  });

  test("does not reach a server of the host", async () => {
    const server = createServer().listen(0, "127.0.0.1");
    onTestFinished(() => void server.close());
    await once(server, "listening");
    const { port } = server.address() as AddressInfo;
    expect(inside(`echo >/dev/tcp/127.0.0.1/${port}`)).toContain("Connection refused");
  });

  test("has a seccomp filter, no capability except chroot, and only read-only mounts of the host", () => {
    const output = inside("cat /proc/self/status /proc/self/mounts");
    expect(output).toMatch(/CapPrm:\t0+40000\n.*NoNewPrivs:\t1\nSeccomp:\t2/s);
    const writable = [...output.matchAll(/^\S+ (\S+) \S+ rw/gm)].map(([, path]) => path);
    expect(new Set(writable.filter((path) => !path.startsWith("/dev/")))).toEqual(new Set(["/", "/proc"]));
  });

  test("inherits none of the caller's descriptors", () => {
    const path = join(directory, "open");
    writeFileSync(path, "planted");
    chmodSync(path, 0o666);
    const script = "cat <&200; echo changed >&200; ls -l /proc/[0-9]*/fd/; echo ended";
    const lab = writeLab(directory, { commands: "lb$ haproxy ./script", files: { script } });
    const fd = openSync(path, "r+");
    onTestFinished(() => closeSync(fd));
    const { stdout } = spawnSync(process.execPath, [BIN, "run", lab, "--real", REAL], {
      stdio: ["ignore", "pipe", ...Array<"ignore">(198).fill("ignore"), fd],
      encoding: "utf8",
    });
    expect(stdout).toContain("ended");
    expect(stdout).not.toContain(path);
    expect(stdout).not.toContain("planted");
    expect(readFileSync(path, "utf8")).toBe("planted");
  });

  test("cannot raise its limits, or allocate more than they allow", () => {
    const output = inside("ulimit -Hd; ulimit -Hv; ulimit -d unlimited; dd bs=3G count=1 </dev/null");
    expect(output).toMatch(/^2097152\n8388608\n.*Operation not permitted.*memory exhausted/s);
  });

  test.runIf(canLimitProcesses())("has a limit on processes that counts only its own", () => {
    // Unlike bash, dash does not retry a fork that has failed.
    const loop = "for i in $(seq 520); do sleep 60 & echo $i >/count; done";
    const started = Number(
      inside(`sh -c '${loop}' 2>/dev/null; read -r n </count; echo $n; kill -- -1`).split("\n")[0],
    );
    expect(started).toBeGreaterThan(500);
    expect(started).toBeLessThan(512);
  });

  test("is killed if its processes together have too much memory", () => {
    // The subshells share these 64 MB, which count for each.
    const script = "printf -v text %64000000s; for i in {1..40}; do (sleep 30; :) & done; wait";
    const commands = "client$ haproxy ./script; echo $?";
    const { outputs, lab } = runLab(directory, { commands, files: { script } }, REAL);
    expect(outputs).toEqual(["137"]);
    expect(lab.notes.lines.join("\n")).toContain("a real haproxy with more than 2 GiB of memory");
  });

  test("is not root on the host, and ends when meshwire is killed", async () => {
    const files = { script: "sleep 600 &" };
    const lab = writeLab(directory, { commands: "lb$ haproxy ./script", files });
    const child = spawn(process.execPath, [BIN, "live", lab, "--real", REAL]);
    onTestFinished(() => void child.kill("SIGKILL"));
    await new Promise((resolve) =>
      child.stderr.on("data", (text) => /is running/.test(text) && resolve(null)),
    );
    // The script can exit before its child has executed `sleep`.
    const daemon = await vi.waitUntil(
      () => descendantsOf(String(child.pid)).find((pid) => readProc(`${pid}/comm`) === "sleep\n"),
      PATIENCE,
    );
    const pids = descendantsOf(String(child.pid));
    expect(readProc(`${daemon}/status`)).toMatch(/^Uid:\t[1-9]/m);
    child.kill("SIGKILL");
    await expect.poll(() => pids.filter((pid) => readProc(`${pid}/cmdline`) !== ""), PATIENCE).toEqual([]);
  });
});
