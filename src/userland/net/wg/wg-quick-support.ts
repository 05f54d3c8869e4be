/** The keys of a file for `wg-quick`. `wg` rejects any other. */

import { modelled, notModelled, SettingTable } from "../../../util/setting-table.ts";

const OWN = [
  modelled("Address, MTU, Table"),
  modelled("PreUp, PostUp, PreDown, PostDown", "the first command that fails ends wg-quick"),
  notModelled("any", "DNS", "the machine keeps its name servers"),
  notModelled("any", "SaveConfig", "the file stays as it is"),
];

/** The keys that `wg-quick` reads itself. It passes all others to `wg`. */
export const OWN_KEYS: readonly string[] = OWN.flatMap(({ keys }) => keys);

export const WG_QUICK_SUPPORT: SettingTable = new SettingTable([
  ...OWN,
  modelled(
    "PrivateKey, ListenPort, FwMark, PublicKey, PresharedKey, AllowedIPs, Endpoint, PersistentKeepalive",
  ),
]);
