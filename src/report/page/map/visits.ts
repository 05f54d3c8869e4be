/** The hops of a packet as the map shows them: where each one is, and how it changed the packet. */
import type { Decision } from "../../../engine/trace/journey.ts";
import type { NetworkMap, Packet } from "../../model.ts";

/** A named step. A `note` neither translates nor tunnels. */
export interface Mark {
  readonly kind: "translation" | "tunnel" | "note";
  /** `DNAT`, `IPVS`, `VXLAN` … */
  readonly name: string;
  /** `DNAT -> 172.18.0.2`, `out of VXLAN 4096` … */
  readonly text: string;
  /** The decision as the list of steps has it. */
  readonly title: string;
}

export interface Visit {
  /** Index in the journey's hops. */
  readonly hop: number;
  readonly machine: number;
  readonly namespace: number;
  /** The devices of its steps, in order. */
  readonly devices: readonly number[];
  readonly marks: readonly Mark[];
}

export const tunnelName = (type: string): string => (type === "wireguard" ? "WireGuard" : type.toUpperCase());

function marksOf(decision: Decision): Mark[] {
  const { step, text: title } = decision;
  if (step === undefined) return [];
  const kind = decision.kind === "tunnel" ? "tunnel" : "field" in decision ? "translation" : "note";
  return [{ kind, name: step.name, text: step.brief, title }];
}

export function visitsOf({ machines, namespaces }: NetworkMap, packet: Packet | undefined): Visit[] {
  return (packet?.journey.hops ?? []).flatMap((at, hop) => {
    const machine = machines.findIndex(({ name }) => name === at.machine);
    const find = (name: string) => namespaces.findIndex((ns) => ns.machine === machine && ns.name === name);
    const namespace = find(at.netns) >= 0 ? find(at.netns) : find("host");
    const devices = packet!.steps.flatMap((step) =>
      step.hop === hop && step.device >= 0 ? [step.device] : [],
    );
    return namespace < 0 ? [] : [{ hop, machine, namespace, devices, marks: at.decisions.flatMap(marksOf) }];
  });
}
