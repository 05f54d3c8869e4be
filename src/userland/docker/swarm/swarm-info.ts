/** The swarm section of `docker info`: its data (daemon/cluster/cluster.go Info) and its text form. */

import { formatIp, formatIpPort } from "../../../engine/wire/ip-address.ts";
import type { Coroutine } from "../../../host/process.ts";
import type { ExternalAuthority } from "../../../swarm/api/cluster-settings.ts";
import { CLOSING, LOCKED } from "../../../swarm/dockerd/cluster/swarm-errors.ts";
import type { Dockerd } from "../../../swarm/dockerd/dockerd.ts";
import { RpcError } from "../../../swarm/errors/rpc-error.ts";
import type { ClusterInfo } from "../../../swarm/manager/control-api.ts";
import type { TlsInfo } from "../../../swarm/rpc/certificates.ts";
import { mapJson, metaJson } from "../command.ts";
import { humanDuration } from "../time.ts";

const ZERO_TIME = "0001-01-01T00:00:00Z";
const TWO_MANAGERS = `WARNING: Running Swarm in a two-manager configuration. This configuration provides
         no fault tolerance, and poses a high risk to lose control over the cluster.
         Refer to https://docs.docker.com/engine/swarm/admin_guide/ to configure the
         Swarm for fault-tolerance.`;

interface SwarmInfo {
  readonly NodeID: string;
  readonly NodeAddr: string;
  readonly LocalNodeState: "inactive" | "pending" | "active" | "error" | "locked";
  readonly ControlAvailable: boolean;
  readonly Error: string;
  readonly RemoteManagers: readonly { readonly NodeID: string; readonly Addr: string }[] | null;
  readonly Nodes?: number;
  readonly Managers?: number;
  readonly Cluster?: ReturnType<typeof clusterJson> | typeof NO_CLUSTER;
  readonly Warnings?: readonly string[];
}

/** Returns the info of a node that has no node ID, with the given state and error. */
const nonMemberInfo = (LocalNodeState: SwarmInfo["LocalNodeState"], addr = 0, error = ""): SwarmInfo => ({
  NodeID: "",
  NodeAddr: addr === 0 ? "" : formatIp(addr),
  LocalNodeState,
  ControlAvailable: false,
  Error: error,
  RemoteManagers: null,
});

export function* swarmInfo(dockerd: Dockerd): Coroutine<SwarmInfo> {
  const { membership, swarm } = dockerd;
  if (swarm.failed !== null)
    return nonMemberInfo("error", swarm.failed.disk.addresses.advertise, swarm.failed.error);
  if (swarm.locked !== null) return nonMemberInfo("locked", swarm.locked.addresses.advertise, LOCKED);
  if (swarm.joining !== null) {
    const { addresses, request, error } = swarm.joining;
    if (error !== "") return nonMemberInfo("error", addresses.advertise, error);
    const Addr = formatIpPort(request.remote, request.port);
    return { ...nonMemberInfo("pending", addresses.advertise), RemoteManagers: [{ NodeID: "", Addr }] };
  }
  if (membership === null) return nonMemberInfo("inactive");
  if (membership.isStopped)
    return {
      ...nonMemberInfo("active", membership.advertise, CLOSING.message),
      ControlAvailable: true,
      Cluster: NO_CLUSTER,
    };
  const isManager = dockerd.role === "manager";
  const { exit, error, state } = membership.supervisor;
  if (exit !== null) return nonMemberInfo("error", membership.advertise, exit);
  const local: SwarmInfo = {
    NodeID: membership.nodeId,
    NodeAddr: formatIp(membership.advertise),
    LocalNodeState: state,
    ControlAvailable: isManager,
    Error: error,
    RemoteManagers: membership.managers.map(({ nodeId: NodeID, addr: Addr }) => ({ NodeID, Addr })),
  };
  if (!isManager) return local;
  const control = dockerd.control();
  try {
    const cluster = yield* control.info();
    const Nodes = (yield* control.listNodes()).length;
    const Managers = cluster.managers.size;
    const warned = Managers === 2 ? { Warnings: [TWO_MANAGERS] } : {};
    return { ...local, Nodes, Managers, Cluster: clusterJson(cluster), ...warned };
  } catch (error) {
    if (!(error instanceof RpcError)) throw error;
    return { ...local, Error: error.message, Cluster: NO_CLUSTER };
  }
}

const authorityJson = ({ url, options, caCert }: ExternalAuthority) => ({
  Protocol: "cfssl",
  URL: url,
  ...(options.size === 0 ? {} : { Options: mapJson(options) }),
  CACert: caCert,
});

/** Returns a numeric field, or nothing if it is zero (`omitempty`). */
const unlessZero = <K extends string>(key: K, value: number) =>
  (value === 0 ? {} : { [key]: value }) as Partial<Record<K, number>>;

function clusterJson({ settings, root, ...cluster }: ClusterInfo) {
  return {
    ...metaJson(cluster),
    Spec: {
      Name: "default",
      Labels: {},
      Orchestration: { TaskHistoryRetentionLimit: settings.taskHistoryLimit },
      Raft: {
        ...unlessZero("SnapshotInterval", settings.snapshotInterval),
        KeepOldSnapshots: settings.maxSnapshots,
        LogEntriesForSlowFollowers: 500,
        ElectionTick: 10,
        HeartbeatTick: 1,
      },
      Dispatcher: unlessZero("HeartbeatPeriod", settings.heartbeatNs),
      CAConfig: {
        ...unlessZero("NodeCertExpiry", settings.certExpiryNs),
        ...(settings.externalAuthorities.length === 0
          ? {}
          : { ExternalCAs: settings.externalAuthorities.map(authorityJson) }),
        ...unlessZero("ForceRotate", settings.forceRotate),
      },
      TaskDefaults: {},
      EncryptionConfig: { AutoLockManagers: settings.autolock },
    },
    TLSInfo: tlsJson(root.tls),
    RootRotationInProgress: root.isRotating,
    DefaultAddrPool: cluster.defaultAddrPool,
    SubnetSize: cluster.subnetSize,
    DataPathPort: cluster.dataPathPort,
  };
}

/** The zero ClusterInfo, shown when no leader responds. */
const NO_CLUSTER = {
  ID: "",
  Version: {},
  CreatedAt: ZERO_TIME,
  UpdatedAt: ZERO_TIME,
  Spec: {
    Labels: null,
    Orchestration: {},
    Raft: { ElectionTick: 0, HeartbeatTick: 0 },
    Dispatcher: {},
    CAConfig: {},
    TaskDefaults: {},
    EncryptionConfig: { AutoLockManagers: false },
  },
  TLSInfo: {},
  RootRotationInProgress: false,
  DefaultAddrPool: null,
  SubnetSize: 0,
  DataPathPort: 0,
};

export const tlsJson = (tls: TlsInfo | undefined) =>
  tls === undefined
    ? {}
    : {
        TrustRoot: tls.trustRoot,
        CertIssuerSubject: tls.issuerSubject,
        CertIssuerPublicKey: tls.issuerKey,
      };

/**
 * Formats the swarm section (printSwarmInfo). `showsPool` is set for releases that print the default address
 * pool.
 */
export function swarmText(info: SwarmInfo, showsPool: boolean): string {
  const { LocalNodeState, NodeID, NodeAddr, Error: error, ControlAvailable, RemoteManagers } = info;
  const head = ` Swarm: ${LocalNodeState}\n`;
  if (LocalNodeState === "inactive" || LocalNodeState === "locked") return head;
  const managers = (RemoteManagers ?? []).map(({ Addr }) => `   ${Addr}\n`).sort();
  return (
    `${head}  NodeID: ${NodeID}\n${error === "" ? "" : `  Error: ${error}\n`}` +
    `  Is Manager: ${ControlAvailable}\n${clusterText(info, showsPool)}  Node Address: ${NodeAddr}\n` +
    (managers.length === 0 ? "" : `  Manager Addresses:\n${managers.join("")}`)
  );
}

const authoritiesText = (list: readonly { readonly URL: string }[] = []): string =>
  list.length === 0 ? "" : `   External CAs:\n${list.map(({ URL }) => `     cfssl: ${URL}\n`).join("")}`;

function clusterText(
  { Cluster: cluster, LocalNodeState, Managers, Nodes }: SwarmInfo,
  showsPool: boolean,
): string {
  if (cluster === undefined || cluster === NO_CLUSTER || LocalNodeState === "error") return "";
  const { Spec, ...rest } = cluster as ReturnType<typeof clusterJson>;
  const pool = `  Default Address Pool: ${rest.DefaultAddrPool.join("  ")}  \n  SubnetSize: ${rest.SubnetSize}\n`;
  return `  ClusterID: ${rest.ID}
  Managers: ${Managers}
  Nodes: ${Nodes}
${showsPool ? pool : ""}  Data Path Port: ${rest.DataPathPort}
  Orchestration:
   Task History Retention Limit: ${Spec.Orchestration.TaskHistoryRetentionLimit}
  Raft:
   Snapshot Interval: ${Spec.Raft.SnapshotInterval ?? 0}
   Number of Old Snapshots to Retain: ${Spec.Raft.KeepOldSnapshots}
   Heartbeat Tick: 1
   Election Tick: 10
  Dispatcher:
   Heartbeat Period: ${humanDuration(Spec.Dispatcher.HeartbeatPeriod ?? 0)}
  CA Configuration:
   Expiry Duration: ${humanDuration(Spec.CAConfig.NodeCertExpiry ?? 0)}
   Force Rotate: ${Spec.CAConfig.ForceRotate ?? 0}
${authoritiesText(Spec.CAConfig.ExternalCAs)}  Autolock Managers: ${Spec.EncryptionConfig.AutoLockManagers}
  Root Rotation In Progress: ${rest.RootRotationInProgress}
`;
}
