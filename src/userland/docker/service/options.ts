/** The flags of `docker service create` and `docker service update` (cli/command/service/opts.go). */
import { CREATE_LISTS, SETTING_FLAGS, UPDATE_LISTS } from "./settings.ts";

/** Flags shared by create and update. */
const SHARED_FLAGS = [
  "replicas=",
  "detach,d",
  "quiet,q",
  "with-registry-auth",
  "no-resolve-image",
  "endpoint-mode=",
  "replicas-max-per-node=",
  "restart-condition=",
  "restart-delay=",
  "restart-max-attempts=",
  "restart-window=",
  "stop-grace-period=",
  "update-parallelism=",
  "update-delay=",
  "update-failure-action=",
  "update-monitor=",
  "update-max-failure-ratio=",
  "update-order=",
  "rollback-parallelism=",
  "rollback-delay=",
  "rollback-failure-action=",
  "rollback-monitor=",
  "rollback-max-failure-ratio=",
  "rollback-order=",
  "hostname=",
  "entrypoint=",
  "limit-cpu=",
  "limit-memory=",
  "limit-pids=",
  "reserve-cpu=",
  "reserve-memory=",
  "credential-spec=!",
  "+oom-score-adj=",
  ...SETTING_FLAGS,
] as const;

export const CREATE_FLAGS = [
  ...SHARED_FLAGS,
  ...CREATE_LISTS,
  "name=",
  "mode=",
  "max-concurrent=",
  "publish,p=",
  "network=",
  "env,e=",
  "env-file=",
  "label,l=",
  "container-label=",
  "constraint=",
  "placement-pref=",
  "generic-resource=",
  "mount=",
  "secret=",
  "config=",
] as const;

/** Lists that an update changes with `-add` and `-rm` flags. */
const CHANGED = [
  "publish",
  "env",
  "label",
  "container-label",
  "constraint",
  "placement-pref",
  "network",
  "mount",
  "secret",
  "config",
  "generic-resource",
];

export const UPDATE_FLAGS = [
  ...SHARED_FLAGS,
  ...UPDATE_LISTS,
  ...CHANGED.flatMap((name) => [`${name}-add=`, `${name}-rm=`]),
  // The client accepts this flag and ignores it.
  "max-concurrent=",
  "image=",
  "args=",
  "force",
  "rollback",
] as const;
