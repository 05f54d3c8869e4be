/** Finds the other ends of a tunnel, and corrects a route that names their outer address. */

import { formatIp } from "../../engine/wire/ip-address.ts";
import { type Attachment, contains, isNatGateway, isTunnelDevice } from "../../lab/network/underlay.ts";
import type { Edit } from "../listers/edit.ts";
import type { Configuration } from "../settings/configuration.ts";
import { type Field, fieldsOf, type ListedSetting, rewritten, valuesOf } from "../settings/setting.ts";
import { corrected, doubtful } from "./correction.ts";

/** Returns the settings of the tunnels of the same kind on other machines. */
export const otherEnds = (config: Configuration, { ns, dev }: ListedSetting): ListedSetting[] =>
  config.settings.filter(
    (one) => one.ns !== ns && one.object.kind === "tunnel" && one.dev!.ops.kind === dev?.ops.kind,
  );

/** Returns the addresses at which a tunnel could call its other ends. */
export const remoteAddresses = (config: Configuration, setting: ListedSetting): Attachment[] =>
  config.addresses.filter(
    ({ dev, machine, addr }) =>
      !isTunnelDevice(dev) &&
      dev.ns !== setting.ns &&
      (otherEnds(config, setting).some(({ ns }) => ns === dev.ns) || isNatGateway(config.lab, machine, addr)),
  );

/** A route names the outer address of a tunnel's other end, so its packets travel beside the tunnel. */
export function tunnelHops(config: Configuration, setting: ListedSetting, field: Field): Edit[] {
  if (field.role !== "gateway") return [];
  const tunnels = config.in(setting.ns).filter((one) => valuesOf(one, "remote").includes(field.value));
  const peer = config.within(field.value)[0]?.dev.ns;
  return config.addresses
    .filter((own) => tunnels.some(({ dev }) => dev === own.dev))
    .flatMap((own) =>
      config.addresses
        .filter(({ dev, addr }) => dev.ns === peer && contains(own, addr))
        .map(({ addr }) =>
          corrected(
            setting,
            rewritten(setting.text, [
              [field, formatIp(addr)],
              [fieldsOf(setting, "device")[0], own.dev.name],
            ]),
            `has the next hop ${field.value}, but that is the outer address of the other end of ${own.dev.name}`,
            doubtful("traffic beside the tunnel"),
          ),
        ),
    );
}
