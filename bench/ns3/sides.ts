/** The command lines of ns-3 and meshwire for the same work, and how each reports the work that it did. */
import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";

const HERE = import.meta.dirname;
const PROGRAM = join(HERE, "../../src/cli/bin.js");
const NS3_MODULES = ["applications", "internet", "point-to-point", "traffic-control", "network", "core"];
const INSTALL = "On Debian or Ubuntu, run: sudo apt-get install g++ libns3-dev time util-linux";
const REQUEST_INTERVAL_MS = 10;
/** iperf3 stops counting at its last write, when this much can still be in the send buffer (`tcp_wmem`). */
const SEND_BUFFER_MIB = 4;
export const MIB = 2 ** 20;

export interface Work {
  readonly kind: "bulk" | "short";
  /** MiB for `bulk`, and connections for `short`. */
  readonly amount: number;
  readonly isCaptured: boolean;
}

export interface Side {
  readonly name: string;
  /** Returns a command line that writes its files under the current directory. */
  command(work: Work): string[];
  /** Returns the amount that arrived. */
  completed(work: Work, stdout: string, directory: string): number;
}

/** Compiles `peer.cc` into `directory`. Throws an error that says what to install. */
export function buildNs3(directory: string): Side {
  if (process.platform !== "linux") throw new Error("This comparison needs Linux.");
  const compiler = process.env["CXX"] ?? "g++";
  const missing = [compiler, "time", "taskset"].filter((name) => spawnSync(name, ["--version"]).status !== 0);
  if (missing.length > 0) throw new Error(`This comparison needs ${missing.join(", ")}.\n${INSTALL}`);
  const program = join(directory, "peer");
  const libraries = NS3_MODULES.map((name) => `-lns3-${name}`);
  const { status, stderr } = spawnSync(
    compiler,
    ["-O2", "-std=c++20", "-Wfatal-errors", join(HERE, "peer.cc"), "-o", program, ...libraries],
    { encoding: "utf8" },
  );
  if (status !== 0)
    throw new Error(`${stderr}This comparison needs the headers and libraries of ns-3.\n${INSTALL}`);
  return {
    name: "ns-3",
    command: ({ kind, amount, isCaptured }) => [program, kind, `${amount}`, ...(isCaptured ? ["node"] : [])],
    completed: (_work, stdout) => Number(stdout),
  };
}

function meshwireArguments({ kind, amount }: Work): string[] {
  if (kind === "bulk") return ["run", join(HERE, "bulk.md"), `--set=mib=${amount + SEND_BUFFER_MIB}`];
  const pace = [`--rate=${1000 / REQUEST_INTERVAL_MS}`, `--duration=${amount * REQUEST_INTERVAL_MS}ms`];
  return ["load", join(HERE, "short.md"), "http://10.0.4.2/", "--from=client", ...pace, "--json=load.json"];
}

export const MESHWIRE: Side = {
  name: "meshwire",
  command(work) {
    const captures = work.isCaptured ? ["--captures=out", "--capture-format=pcap"] : [];
    return [process.execPath, PROGRAM, ...meshwireArguments(work), ...captures];
  },
  completed({ kind }, stdout, directory) {
    if (kind === "bulk") {
      const iperf = JSON.parse(stdout.slice(stdout.indexOf("{"), stdout.lastIndexOf("}") + 1));
      return iperf.end.sum_received.bytes / MIB;
    }
    const [{ connections, failed }] = JSON.parse(readFileSync(join(directory, "load.json"), "utf8")).runs;
    return connections - failed;
  },
};
