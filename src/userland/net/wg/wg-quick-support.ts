/** The keys that `wg-quick` reads itself. It passes all others to `wg`. */

import { modelled, notModelled, SettingTable } from "../../../util/setting-table.ts";

export const WG_QUICK_SUPPORT: SettingTable = new SettingTable([
  modelled("Address, MTU, Table, PreUp, PostUp, PreDown, PostDown"),
  notModelled("any", "DNS", "the machine keeps its name servers"),
  notModelled("any", "SaveConfig", "the file stays as it is"),
]);
