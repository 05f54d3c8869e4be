/** Lists the outer headers of a tunnelled packet, and how NAT changed them. */
import { formatIp } from "../../engine/wire/ip-address.ts";
import type { Packet } from "./connections.ts";
import type { Form, Frames } from "./frames.ts";
import type { OuterHeader, TunnelTranslation } from "./types.ts";

export const outerHeader = ({ outerSaddr, outerDaddr, tunnelPort }: Form): OuterHeader => ({
  src: formatIp(outerSaddr),
  dst: formatIp(outerDaddr),
  port: tunnelPort || null,
});

/** A machine that ends one tunnel and starts another sends from the address at which it received. */
export const isSameTunnel = (before: Form, after: Form): boolean =>
  before.tunnel === after.tunnel && before.vni === after.vni && before.outerDaddr !== after.outerSaddr;

export function tunnelTranslations(frames: Frames, { path, isReply }: Packet): TunnelTranslation[] {
  const translations: TunnelTranslation[] = [];
  for (let i = 1; i < path.length; i++) {
    const [earlier, later] = [frames.formOf(path[i - 1]), frames.formOf(path[i])];
    if (earlier === later || earlier.tunnel === null || !isSameTunnel(earlier, later)) continue;
    const [from, to] = [earlier, later].map(outerHeader);
    const [before, after] = [path[i - 1], path[i]].map((frame) => frames.fileName(frames.fileOf(frame)));
    for (const field of ["src", "dst", "port"] as const)
      if (from[field] !== to[field])
        translations.push({
          reply: isReply,
          field,
          from: `${from[field]}`,
          to: `${to[field]}`,
          before,
          after,
        });
  }
  return translations;
}
