/** Tab completion of kubectl's commands and objects. */

import { kindOf } from "../../kube/api/kinds.ts";
import type { Cluster } from "../../kube/cluster.ts";
import { VERB_NAMES } from "../../userland/kubectl/kubectl.ts";

const NAMESPACE_OPTION = /^(-n|--namespace)$/;

/** Returns the candidates after the arguments of kubectl, or null where a file or another command follows. */
export function completeKubectl({ store, pods }: Cluster, args: readonly string[]): string[] | null {
  const last = args.at(-1) ?? "";
  if (args.includes("--") || last === "-f") return null;
  if (NAMESPACE_OPTION.test(last)) return store.list("Namespace").map(({ metadata }) => metadata.name);
  const namespace = args.find((_, i) => NAMESPACE_OPTION.test(args[i - 1] ?? "")) ?? "default";
  const [verb, type] = args.filter((arg, i) => arg[0] !== "-" && !NAMESPACE_OPTION.test(args[i - 1] ?? ""));
  if (verb === undefined) return [...VERB_NAMES];
  if (verb === "apply") return ["-f"];
  const objects = [...new Set([...store.list(), ...pods.map(({ object }) => object)])].filter(
    ({ metadata }) => (metadata.namespace ?? namespace) === namespace,
  );
  const isForPod = verb === "exec" || verb === "logs";
  if (isForPod && type !== undefined) return ["--"];
  if (!isForPod && type === undefined) return objects.map((object) => kindOf(object).plural);
  return objects.flatMap((object) => {
    const { kind, plural, short } = kindOf(object);
    return [kind.toLowerCase(), plural, short].includes(type ?? "pod") ? object.metadata.name : [];
  });
}
