/**
 * The flags of `docker run` and `docker create` (cli/command/container/opts.go). Flags that do not affect
 * packets only set the HostConfig and Config fields that `docker inspect` shows.
 */

import { labelMap, mapJson } from "../command.ts";
import type { Flags } from "../opts/flags.ts";
import { nanoCpusOf, ramBytes } from "../opts/resources.ts";
import { SETTING_FLAGS } from "../service/settings.ts";
import { attachedStreams } from "./attached.ts";

/** Resource limit flags, which `docker update` also accepts. */
export const LIMIT_FLAGS = [
  "memory,m=",
  "memory-reservation=",
  "memory-swap=",
  "kernel-memory=",
  "cpus=",
  "cpu-shares,c=",
  "cpu-period=",
  "cpu-quota=",
  "cpu-rt-period=",
  "cpu-rt-runtime=",
  "cpuset-cpus=",
  "cpuset-mems=",
  "blkio-weight=",
  "pids-limit=",
] as const;

export const CREATE_FLAGS = [
  ...LIMIT_FLAGS,
  ...SETTING_FLAGS,
  "interactive,i",
  "rm",
  "name=",
  "publish,p=",
  "publish-all,P",
  "expose=",
  "network=",
  "net=",
  "ip=",
  "network-alias=",
  "net-alias=",
  "link=",
  "mac-address=",
  "env,e=",
  "env-file=",
  "label,l=",
  "label-file=",
  "hostname,h=",
  "restart=",
  "privileged",
  "volume,v=",
  "volumes-from=",
  "mount=",
  "tmpfs=",
  "entrypoint=",
  "group-add=",
  "add-host=",
  "dns=",
  "dns-option=",
  "dns-opt=",
  "dns-search=",
  "sysctl=",
  "ulimit=",
  "stop-timeout=",
  "cidfile=",
  "memory-swappiness=",
  "blkio-weight-device=",
  "device-read-bps=",
  "device-read-iops=",
  "device-write-bps=",
  "device-write-iops=",
  "oom-kill-disable",
  "oom-score-adj=",
  "shm-size=",
  "pid=",
  "ipc=",
  "uts=",
  "userns=",
  "cgroupns=",
  "cgroup-parent=",
  "runtime=",
  "gpus=",
  "device=",
  "device-cgroup-rule=",
  "security-opt=",
  "storage-opt=",
  "volume-driver=",
  "domainname=",
  "platform=",
  "pull=",
  "disable-content-trust",
  "ip6=!",
  "link-local-ip=!",
  "attach,a=",
  "+annotation=!",
  "+quiet,q",
  "+use-api-socket!",
] as const;

type Read = (flags: Flags, name: string) => unknown;

const text: Read = (flags, name) => flags.get(name);
const list: Read = (flags, name) => flags.list(name);
const on: Read = (flags, name) => flags.on(name);
const pairs: Read = (flags, name) => mapJson(labelMap(flags.list(name)));

/** flag-check.ts has already validated the numeric values. */
const number: Read = (flags, name) => Number(flags.get(name));
const bytes: Read = (flags, name) => (flags.get(name) === "-1" ? -1 : ramBytes(flags.get(name)));
const nanoCpus: Read = (flags, name) => nanoCpusOf(flags.get(name));

/** Reads tmpfs mounts such as `/run:size=64m`. */
const tmpfs: Read = (flags, name) =>
  Object.fromEntries(flags.list(name).map((value) => [value.split(":")[0], value.replace(/^[^:]*:?/, "")]));

/** Reads named volumes and bind mounts. Anonymous volumes belong to Config instead. */
const binds: Read = (flags, name) => {
  const found = flags.list(name).filter((value) => value.includes(":"));
  return found.length === 0 ? null : found;
};

const unnamedVolumes: Read = (flags, name) => {
  const found = flags.list(name).filter((value) => !value.includes(":"));
  return found.length === 0 ? null : Object.fromEntries(found.map((value) => [value, {}]));
};

const devices: Read = (flags, name) =>
  flags.list(name).map((value) => {
    const [host, inside = host, permissions = "rwm"] = value.split(":");
    return { PathOnHost: host, PathInContainer: inside, CgroupPermissions: permissions };
  });

/** HostConfig fields by flag name. */
const HOST_CONFIG_FIELDS: Readonly<Record<string, readonly [field: string, read: Read]>> = {
  memory: ["Memory", bytes],
  "memory-reservation": ["MemoryReservation", bytes],
  "memory-swap": ["MemorySwap", bytes],
  "memory-swappiness": ["MemorySwappiness", number],
  "kernel-memory": ["KernelMemory", bytes],
  cpus: ["NanoCpus", nanoCpus],
  "cpu-shares": ["CpuShares", number],
  "cpu-period": ["CpuPeriod", number],
  "cpu-quota": ["CpuQuota", number],
  "cpu-rt-period": ["CpuRealtimePeriod", number],
  "cpu-rt-runtime": ["CpuRealtimeRuntime", number],
  "cpuset-cpus": ["CpusetCpus", text],
  "cpuset-mems": ["CpusetMems", text],
  "blkio-weight": ["BlkioWeight", number],
  "oom-kill-disable": ["OomKillDisable", on],
  "oom-score-adj": ["OomScoreAdj", number],
  "pids-limit": ["PidsLimit", number],
  "shm-size": ["ShmSize", bytes],
  pid: ["PidMode", text],
  ipc: ["IpcMode", text],
  uts: ["UTSMode", text],
  userns: ["UsernsMode", text],
  cgroupns: ["CgroupnsMode", text],
  "cgroup-parent": ["CgroupParent", text],
  runtime: ["Runtime", text],
  device: ["Devices", devices],
  "security-opt": ["SecurityOpt", list],
  "storage-opt": ["StorageOpt", pairs],
  "volume-driver": ["VolumeDriver", text],
  "group-add": ["GroupAdd", list],
  "volumes-from": ["VolumesFrom", list],
  link: ["Links", list],
  tmpfs: ["Tmpfs", tmpfs],
  volume: ["Binds", binds],
  privileged: ["Privileged", on],
  "publish-all": ["PublishAllPorts", on],
};

/** Config fields by flag name. */
const CONFIG_FIELDS: typeof HOST_CONFIG_FIELDS = {
  domainname: ["Domainname", text],
  volume: ["Volumes", unnamedVolumes],
  "stop-signal": ["StopSignal", text],
  "stop-timeout": ["StopTimeout", number],
};

const fieldsOf = (flags: Flags, fields: typeof HOST_CONFIG_FIELDS): Record<string, unknown> =>
  Object.fromEntries(
    Object.entries(fields)
      .filter(([name]) => flags.has(name))
      .map(([name, [field, read]]) => [field, read(flags, name)]),
  );

/** Returns the HostConfig fields, such as resource limits, that the flags set. */
export const limitsOf = (flags: Flags): Record<string, unknown> => fieldsOf(flags, HOST_CONFIG_FIELDS);

/**
 * Returns the HostConfig fields for a new container. Older clients send NetworkMode "default" if no network
 * is named.
 */
export const hostConfigOf = (flags: Flags, isNewer: boolean): Record<string, unknown> => ({
  ...limitsOf(flags),
  ...(isNewer || flags.has("network") || flags.has("net") ? {} : { NetworkMode: "default" }),
});

/** Returns the Config fields for a new container, including the attached streams. */
export function configOf(flags: Flags): Record<string, unknown> {
  const attached = attachedStreams(flags);
  const isOpen = flags.on("interactive");
  return {
    AttachStdin: attached.has("stdin"),
    AttachStdout: attached.has("stdout"),
    AttachStderr: attached.has("stderr"),
    OpenStdin: isOpen,
    StdinOnce: isOpen && attached.has("stdin"),
    ...fieldsOf(flags, CONFIG_FIELDS),
  };
}
