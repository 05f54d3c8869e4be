/** Names the steps of a packet. `meshwire trace`, Wireshark's Decision column and the map all use these names. */
import { formatIp, formatIpPort } from "../wire/ip-address.ts";
import { type TraceEvent, type Translation, translationOf } from "./events.ts";
import type { StepName } from "./journey.ts";
import { ruleStepOf } from "./rule-step.ts";
import { TUNNEL_TYPES, type Tunnel } from "./tunnels.ts";

/** Returns the name of a step that changes, marks or bridges the packet, and null for any other. */
export function stepName(event: TraceEvent): StepName | null {
  const change = translationOf(event);
  if (change !== null) return translationName(change);
  switch (event.kind) {
    case "rule":
    case "nft-rule":
      return event.isJump ? null : markName(ruleStepOf(event)!.target);
    case "header":
      return named(event.field.name, event.field.changeText(event.from, event.to));
    case "bridge":
      return named("bridge", event.port === null ? "flood" : `to port ${event.port.name}`);
    case "tunnel":
      return tunnelName(event);
    case "fragment":
      return named("fragmented", `for MTU ${event.mtu}`);
    case "pmtud":
      return named("too big", `for the tunnel's MTU ${event.mtu}`);
    case "state":
      return event.state.kind === "refused" ? null : named(`entry ${event.state.kind}`, "");
    default:
      return null;
  }
}

function named(name: string, detail: string): StepName {
  const text = detail === "" ? name : `${name} ${detail}`;
  return { name, text, brief: text };
}

/** Ports appear only if they change: `SNAT 10.1.0.5 -> 203.0.113.1`, but `REDIRECT 10.0.0.6:8080 -> 10.0.0.6:80`. */
export function translationName({ target, isUndo, service, hasPorts, from, to }: Translation): StepName {
  const endText = ([addr, port]: Translation["to"]): string =>
    hasPorts && from[1] !== to[1] ? formatIpPort(addr, port) : formatIp(addr);
  const name = isUndo ? `undo ${target}` : target;
  const result = `-> ${endText(to)}`;
  const text = `${name} ${service ?? endText(from)} ${result}`;
  return { name, text, brief: service === undefined ? `${name} ${result}` : text };
}

/** Names a step that changes only the outer header of a tunnel. */
export const outerText = ({ text }: StepName): string => `tunnel: ${text}`;

export function tunnelName(tunnel: Pick<Tunnel, "type" | "isEncap" | "remote" | "vni">): StepName {
  const name = TUNNEL_TYPES[tunnel.type].label;
  const withVni = tunnel.vni === undefined ? name : `${name} ${tunnel.vni}`;
  const brief = tunnel.isEncap ? withVni : `out of ${withVni}`;
  return { name, text: tunnel.isEncap ? `${brief} to ${formatIp(tunnel.remote)}` : brief, brief };
}

const MARK_TARGET = /^((?:CONN)?MARK) (?:set|--set-x?mark) (0x[0-9a-f]+)(?:\/(0x[0-9a-f]+))?/;

/** A rule that changes only some bits gets the operator that `iptables -L` shows. */
function markName(target: string): StepName | null {
  const match = MARK_TARGET.exec(target);
  if (match === null) return null;
  const [, name, value, mask] = match;
  if (mask === undefined) return named(name, value);
  if (mask === value) return named(name, `or ${value}`);
  return named(name, mask === "0x0" ? `xor ${value}` : `xset ${value}/${mask}`);
}
