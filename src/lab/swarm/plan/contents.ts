/** The objects of a swarm that a new swarm must have again, and the commands of the lab file that created them. */

import type { Member, PastCommand } from "../../check/deployment.ts";
import { type Step, step } from "../../diagnosis/remedy.ts";
import { MTU_OPTION, type SwarmState } from "../state.ts";

const CHANGES_OBJECTS =
  /\bdocker\s+(network|service|config|stack)\s+(create|update|scale|deploy|up|rollback|rm|remove|down)\b/;
const CREATES = /^docker\s+(network|service|config|stack)\s+(create|update|scale|deploy|up)\b/;
/** A line with more than one command, or with an expansion, may have another effect the second time. */
const SHELL_SYNTAX = /[;&|<>$`\n]/;
/** A plan is printed and stored, so it repeats no command that may hold a credential. */
const CREDENTIAL = /\s(-[dqt]*e|--env)|pass|secret|token|key|auth|:\/\/\S*@/i;

/** Returns the steps that create the swarm's objects again, or null if the lab's commands cannot safely be repeated. */
export function creationsOf(
  { replica }: SwarmState,
  members: readonly Member[],
  history: readonly PastCommand[],
): Step[] | null {
  if (replica.secrets.size > 0 || replica.cluster!.unlockKey !== "") return null;
  const steps: Step[] = [];
  for (const { machine, text, status } of history) {
    if (status !== 0 || !CHANGES_OBJECTS.test(text)) continue;
    const line = text
      .replace(/\s*\\\n\s*/g, " ")
      .replace(/\s*(2?>\s*\/dev\/null|2>&1)/g, "")
      .trim();
    // A bridge network belongs to its host, and outlasts the swarm.
    if (/^docker\s+network\s+create\b/.test(line) && !/overlay|swarm|[;&]/.test(line)) continue;
    const isPlain = CREATES.test(line) && !SHELL_SYNTAX.test(line.replace(/'[^'\n]*'/g, ""));
    const isOnManager = members.some(({ name, isManager }) => isManager && name === machine);
    if (!isPlain || !isOnManager || CREDENTIAL.test(line)) return null;
    steps.push(...step("workload", machine, "services", line));
  }
  return steps;
}

/** Describes each object without its IDs, and without the MTU, which a plan may lower. */
export function contentsOf({ replica }: SwarmState): Map<string, string> {
  const networks = [...replica.networks.values()];
  const configs = [...replica.configs.values()];
  const names = new Map([...networks, ...configs].map(({ id, name }) => [id, name]));
  const named = (text: string): string => names.get(text) ?? text;
  const describe = (...parts: unknown[]): string =>
    JSON.stringify(parts, (key, value) => {
      if (value instanceof Map)
        return value.size === 0 ? undefined : [...value].map(([name, one]) => [named(name), one]).sort();
      if (key === "networks" && Array.isArray(value)) return value.map(named).sort();
      if (typeof value === "bigint") return String(value);
      return typeof value === "string" ? named(value) : value;
    });
  return new Map([
    ["the swarm's configuration", describe(replica.cluster?.settings, replica.cluster?.pools)],
    ...networks.map((one): [string, string] => {
      const options = new Map(
        [...one.options].filter(([key]) => key !== MTU_OPTION && !key.endsWith("vxlanid_list")),
      );
      const { driver, ingress, attachable, internal, labels, wantedSubnet, wantedGateway } = one;
      return [
        `the network ${one.name}`,
        describe(driver, ingress, attachable, internal, labels, wantedSubnet, wantedGateway, options),
      ];
    }),
    ...configs.map(({ name, labels, data }): [string, string] => [
      `the config ${name}`,
      describe(labels, data),
    ]),
    ...[...replica.services.values()].map(({ spec, ports }): [string, string] => [
      `the service ${spec.name}`,
      describe(spec, ports),
    ]),
    ...[...replica.nodes.values()].map(({ hostname, labels, availability }): [string, string] => [
      `the node ${hostname}`,
      describe(labels, availability),
    ]),
  ]);
}
