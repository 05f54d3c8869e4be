/** docker swarm init, join, join-token and leave (cli/command/swarm). */

import { formatIp4, parseCidr } from "../../../engine/wire/address.ts";
import { rejectIp6 } from "../../../host/ipv6.ts";
import { type Coroutine, sleep } from "../../../host/process.ts";
import type { Availability } from "../../../swarm/api/objects.ts";
import { DockerError } from "../../../swarm/errors/docker-error.ts";
import { validateSettings } from "../../../swarm/manager/cluster-object.ts";
import { UsageError } from "../../../util/errors.ts";
import type { ToolOutput } from "../../command/tool.ts";
import { type DockerCommand, failed, ok } from "../command.ts";
import { noResponseError } from "../disconnect.ts";
import type { Flags } from "../opts/flags.ts";
import { externalAuthorities } from "./external-ca.ts";
import { ADDRESS_FLAGS, hostPort, initAddresses, joinAddresses, managerAddress } from "./swarm-addresses.ts";
import { SETTING_FLAGS, settingsOf, unlockText, withoutZeros } from "./swarm-settings.ts";

const INIT_NS = 300_000_000;
/** Time from receiving the certificate until the node is ready. */
const JOIN_NS = 300_000_000;
const MAX_SUBNET_SIZE = 29;
const TOKEN = /^SWMTKN-1-[0-9a-z]{50}-[0-9a-z]{25}$/;

export const swarmInit: DockerCommand = {
  usage: "[OPTIONS]",
  short: "Start a new swarm with this node as its manager",
  flags: [
    ...ADDRESS_FLAGS,
    "availability=",
    ...SETTING_FLAGS,
    "force-new-cluster",
    "data-path-port=",
    "default-addr-pool=",
    "default-addr-pool-mask-length=",
  ],
  *run(flags, context): Coroutine<ToolOutput> {
    const { dockerd } = context;
    const { swarm } = dockerd;
    const settings = withoutZeros(settingsOf(flags, externalAuthorities(flags, context)));
    const pools = poolFlags(flags);
    const availability = availabilityFlag(flags);
    swarm.findBackup(flags.on("force-new-cluster"));
    const recovers = flags.on("force-new-cluster") && (!swarm.isFree || swarm.former !== null);
    if (recovers) swarm.stopManager();
    else swarm.checkFree();
    const addresses = initAddresses(flags, context);
    const subnetSize = Number(flags.get("default-addr-pool-mask-length", "24"));
    checkPools(pools, subnetSize);
    const port = Number(flags.get("data-path-port", "0"));
    if (port !== 0 && (port < 1024 || port > 49151))
      throw new DockerError(`Datapath port number is not in valid range (1024-49151) : ${port}`);
    const settingsError = validateSettings(settings);
    const options = {
      pools,
      subnetSize,
      dataPathPort: port === 0 ? 4789 : port,
      settings: settingsError === null ? settings : { autolock: settings.autolock === true },
    };
    const { nodeId } = recovers
      ? yield* swarm.forceNew(addresses, options)
      : swarm.init(addresses, options, availability);
    yield* sleep(INIT_NS);
    const control = dockerd.control();
    if (settingsError !== null)
      throw new DockerError(`error updating cluster settings: ${settingsError.message}`);
    if (recovers && Object.keys(settings).length > 0) yield* control.updateCluster(settings);
    const { workerToken, managers } = yield* control.info();
    return ok(
      `Swarm initialized: current node (${nodeId}) is now a manager.\n\n` +
        `To add a worker to this swarm, run the following command:\n\n${joinLine(workerToken, managers.get(nodeId)!)}\n` +
        "To add a manager to this swarm, run 'docker swarm join-token manager' and follow the instructions.\n" +
        dockerd.fabric.profile.texts.swarm.initSuffix +
        (flags.on("autolock") ? unlockText(yield* control.unlockKey(), dockerd) : ""),
    );
  },
};

export const swarmJoin: DockerCommand = {
  usage: "[OPTIONS] HOST:PORT",
  short: "Add this node to an existing swarm",
  flags: [...ADDRESS_FLAGS, "availability=", "token="],
  onDisconnect: (_, context) => failed(noResponseError("swarm/join", context).message),
  *run(flags, context): Coroutine<ToolOutput> {
    const { dockerd } = context;
    const availability = availabilityFlag(flags);
    dockerd.swarm.checkFree();
    dockerd.swarm.findBackup(false);
    const { host, port } = hostPort(flags.args[0]);
    const remote = yield* managerAddress(host, context);
    const addresses = joinAddresses(flags, context, remote);
    const token = flags.get("token");
    if (token !== "" && !TOKEN.test(token)) throw new DockerError("invalid join token");
    yield* dockerd.swarm.join({ remote, port, token, availability }, addresses);
    yield* sleep(JOIN_NS);
    yield* dockerd.swarm.ready();
    const role = dockerd.role ?? "worker";
    return ok(`This node joined a swarm as a ${role}.\n`);
  },
};

/** Parses `--availability`, which the client validates itself. */
function availabilityFlag(flags: Flags): Availability {
  const value = flags.get("availability", "active");
  const lower = value.toLowerCase();
  if (lower === "active" || lower === "pause" || lower === "drain") return lower;
  throw new UsageError(`invalid availability "${value}", only active, pause and drain are supported`);
}

export const swarmJoinToken: DockerCommand = {
  usage: "[OPTIONS] (worker|manager)",
  short: "Print or replace the token for joining",
  flags: ["quiet,q", "rotate"],
  *run(flags, { dockerd }): Coroutine<ToolOutput> {
    const role = flags.args[0];
    if (role !== "worker" && role !== "manager") throw new UsageError("unknown role " + role);
    const control = dockerd.control();
    let text = "";
    if (flags.on("rotate")) {
      yield* control.rotateToken(role);
      if (!flags.on("quiet")) text = `Successfully rotated ${role} join token.\n\n`;
    }
    const info = yield* control.info();
    const token = role === "worker" ? info.workerToken : info.managerToken;
    if (flags.on("quiet")) return ok(`${token}\n`);
    const line = joinLine(token, info.managers.get(dockerd.membership!.nodeId)!);
    return ok(`${text}To add a ${role} to this swarm, run the following command:\n\n${line}\n`);
  },
};

export const swarmLeave: DockerCommand = {
  usage: "[OPTIONS]",
  short: "Take this node out of its swarm",
  flags: ["force,f"],
  *run(flags, { dockerd }): Coroutine<ToolOutput> {
    yield* dockerd.swarm.leave(flags.on("force"));
    return ok("Node left the swarm.\n");
  },
};

/** Returns the join command to print. `addr` includes the port. */
const joinLine = (token: string, addr: string): string => `    docker swarm join --token ${token} ${addr}\n`;

function poolFlags(flags: Flags): { addr: number; prefixLen: number }[] {
  return flags.list("default-addr-pool").map((text) => {
    rejectIp6(text);
    const pool = parseCidr(text);
    if (pool === null)
      throw flags.rejecter("default-addr-pool", text)(`invalid string being converted to CIDR: ${text}`);
    return pool;
  });
}

/** Validates the default address pools (daemon/cluster/swarm.go validateDefaultAddrPool). */
function checkPools(pools: readonly { addr: number; prefixLen: number }[], subnetSize: number): void {
  if (subnetSize > MAX_SUBNET_SIZE) throw new DockerError(`subnet size is out of range: ${subnetSize}`);
  for (const { addr, prefixLen } of pools)
    if (subnetSize < prefixLen)
      throw new DockerError(
        `invalid CIDR: "${formatIp4(addr)}/${prefixLen}". Subnet size is too small for pool: ${subnetSize}`,
      );
}
