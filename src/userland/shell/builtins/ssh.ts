/**
 * ssh(1) of OpenSSH 9.2 and `docker-machine ssh`, which tutorials use to reach other nodes. The client opens
 * a TCP connection, so firewalls apply to it. Terminal input and output bypass the connection, and there is
 * no authentication.
 */

import { MS } from "../../../engine/sim/sim.ts";
import type { TcpSock } from "../../../engine/tcp/tcp-sock.ts";
import { formatIp, type IpAddr, isIp6 } from "../../../engine/wire/ip-address.ts";
import {
  type FamilyHint,
  familyOption,
  getAddrInfo,
  ResolveError,
  resolveHost,
} from "../../../host/dns/resolver.ts";
import { splitHostPort, zoneOf } from "../../../host/host-text.ts";
import type { Machine } from "../../../host/machine.ts";
import { type Coroutine, type Program, sleep } from "../../../host/process.ts";
import { acceptTcp, closeSocket, connectTcp, listenTcp, recvTcp, sendTcp } from "../../../host/socket.ts";
import { NotModelledError, SysError, strerror } from "../../../util/errors.ts";
import { utf8Encode } from "../../../util/utf8.ts";
import type { Builtin } from "../runtime/builtin.ts";
import { type Child, type RunningShell, waitChild } from "../runtime/context.ts";
import type { ProgramRecorder } from "../runtime/program-log.ts";
import type { Io } from "../runtime/streams.ts";
import { userShell } from "./shells.ts";

const SSH_PORT = 22;
const BANNER = utf8Encode("SSH-2.0-OpenSSH_9.2p1 Debian-2+deb12u7\r\n");
/** Exit status for errors of ssh itself. */
const FAILED = 255;

/** A machine that can be the target of ssh. */
export interface RemoteMachine {
  readonly machine: Machine;
  /** Starts a process on the machine with a new shell. */
  spawn(comm: string, program: (shell: RunningShell) => Coroutine<number>, programs?: ProgramRecorder): Child;
}

/** Returns the machine of the same lab that owns an address, or null. */
type FindMachine = (addr: number) => RemoteMachine | null;

/** Registers the function with which a machine finds its ssh targets. */
export function connectMachine(machine: Machine, find: FindMachine): void {
  machine.findSshTarget = find;
}

/** Sends the version banner and keeps each connection open until the client closes it. */
const sshd: Program = function* (process) {
  const listener = listenTcp(process, "dual-stack", SSH_PORT);
  for (;;) {
    const sk = yield* acceptTcp(process, listener);
    process.machine.spawn("sshd", process.ns, function* (one) {
      try {
        yield* sendTcp(sk, BANNER);
        while ((yield* recvTcp(sk)).length > 0);
      } catch (error) {
        if (!(error instanceof SysError)) throw error;
      }
      closeSocket(process, sk);
      return Number(one.killedBy !== 0);
    });
  }
};

/** Starts sshd on first use, so that labs that never use ssh do not run it. */
function* serve({ machine }: RemoteMachine): Coroutine<void> {
  if (!machine.isOn || machine.processes.some(({ comm }) => comm === "sshd")) return;
  machine.spawn("sshd", machine.hostNs, sshd);
  yield* sleep(MS);
}

interface Target {
  readonly host: string;
  readonly user: string;
  readonly port: number;
  /** The remote command, or null for an interactive shell. */
  readonly command: string | null;
  readonly family?: FamilyHint;
}

/** Connects and waits for the server's banner. Returns an error message on failure. */
function* connect(
  { process }: RunningShell,
  { host, port, family = 0 }: Target,
): Coroutine<{ sk: TcpSock; remote: RemoteMachine } | string> {
  let addrs: IpAddr[];
  try {
    addrs = yield* getAddrInfo(process, host, familyOption(process.ns, family));
  } catch (error) {
    if (!(error instanceof ResolveError)) throw error;
    return `ssh: Could not resolve hostname ${host}: ${error.reason}`;
  }
  let failure = "";
  for (const addr of addrs.some(isIp6) ? addrs : addrs.slice(0, 1)) {
    const remote = process.machine.findSshTarget(addr) as RemoteMachine | null;
    if (remote !== null) yield* serve(remote);
    try {
      const sk = yield* connectTcp(process, addr, port, { device: zoneOf(process.ns, host) });
      if (remote === null)
        throw new NotModelledError(`ssh to ${formatIp(addr)}, which is not the address of a machine`);
      yield* sendTcp(sk, BANNER);
      yield* recvTcp(sk);
      return { sk, remote };
    } catch (error) {
      if (!(error instanceof SysError)) throw error;
      failure = strerror(error.code);
    }
  }
  return `ssh: connect to host ${host} port ${port}: ${failure}`;
}

function* run(shell: RunningShell, target: Target, io: Io): Coroutine<number> {
  const connection = yield* connect(shell, target);
  if (typeof connection === "string") {
    io.err.write(`${connection}\n`);
    return FAILED;
  }
  const { sk, remote } = connection;
  const { host, user, command } = target;
  const child = remote.spawn(
    "sshd",
    (remoteShell) => userShell(remoteShell, user, command, { ...io }),
    shell.context.programs,
  );
  try {
    yield* waitChild(child);
  } finally {
    closeSocket(shell.process, sk);
  }
  if (command === null) io.err.write(`logout\nConnection to ${host} closed.\n`);
  return child.process.exitStatus!;
}

const ownUser = ({ state }: RunningShell): string => state.get("USER") ?? "root";

/** Options without a value, which are ignored, and options with a value. */
const FLAGS = "46AaCKkMnqTtvXxYy";
const VALUED = "bcEeFIilmop";

/** Removes the leading options from `words` and stores their values. */
function takeOptions(words: string[], values: Map<string, string>): void {
  while (/^-./.test(words[0] ?? "")) {
    const letters = words.shift()!.slice(1);
    const at = [...letters].findIndex((letter) => !FLAGS.includes(letter));
    for (const flag of at < 0 ? letters : letters.slice(0, at)) values.set(flag, "");
    if (at < 0) continue;
    if (!VALUED.includes(letters[at])) throw new NotModelledError(`ssh -${letters[at]}`);
    values.set(letters[at], letters.slice(at + 1) || (words.shift() ?? ""));
  }
}

const ssh: Builtin = function* (shell, argv, io) {
  const words = [...argv];
  const values = new Map<string, string>();
  takeOptions(words, values);
  const target = words.shift();
  if (target === undefined) throw new NotModelledError("ssh without a host");
  takeOptions(words, values);
  const [, name, authority] = /^(?:ssh:\/\/)?(?:([^@]*)@)?(.*)$/s.exec(target)!;
  const [host, port] = splitHostPort(authority);
  return yield* run(
    shell,
    {
      host,
      family: values.has("6") ? 6 : values.has("4") ? 4 : 0,
      user: name ?? values.get("l") ?? ownUser(shell),
      port: Number(values.get("p") ?? port ?? SSH_PORT),
      command: words.length === 0 ? null : words.join(" "),
    },
    io,
  );
};

/** The Docker Machine subcommands that tutorials use on existing machines: `ssh` and `ip`. */
const dockerMachine: Builtin = function* (shell, [verb = "", host, ...words], io) {
  if (host === undefined || (verb !== "ssh" && verb !== "ip"))
    throw new NotModelledError(`docker-machine ${verb}; define machines in the lab file`.trimEnd());
  if (verb === "ssh") {
    const command = words.length === 0 ? null : words.join(" ");
    return yield* run(shell, { host, user: "docker", port: SSH_PORT, command }, io);
  }
  io.out.write(`${formatIp((yield* resolveHost(shell.process, host))[0])}\n`);
  return 0;
};

export const SSH_BUILTINS: readonly (readonly [string, Builtin])[] = [
  ["ssh", ssh],
  ["docker-machine", dockerMachine],
];
