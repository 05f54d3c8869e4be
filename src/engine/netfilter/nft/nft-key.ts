/** Loads set keys from packets. Interface names and MAC addresses are interned as numbers. */
import type { NetDevice } from "../../core/net-device.ts";
import type { Skb } from "../../core/skb.ts";
import { formatMac } from "../../wire/address.ts";
import { LOAD_BREAK } from "./nft-load-ct.ts";
import { hasEthernet, L_IIFNAME, L_MAC, L_OIFNAME, nftLoad, type Selector } from "./nft-selector.ts";

/** Interns interface names and MAC addresses, so that lookups compare numbers. 0 means no device. */
export class NftNameIds {
  private readonly ids = new Map<string, number>();
  private readonly texts = [""];
  private readonly macs = new Map<number, number>();
  private readonly names: (string | undefined)[] = [];
  private readonly known: number[] = [];

  idOf(name: string): number {
    const known = this.ids.get(name);
    if (known !== undefined) return known;
    const id = this.texts.push(name) - 1;
    this.ids.set(name, id);
    return id;
  }

  textOf(id: number): string {
    return this.texts[id];
  }

  ofMac(hi: number, lo: number): number {
    const mac = hi * 2 ** 32 + (lo >>> 0);
    const known = this.macs.get(mac);
    if (known !== undefined) return known;
    const id = this.idOf(formatMac(hi, lo));
    this.macs.set(mac, id);
    return id;
  }

  ofDevice(dev: NetDevice | null): number {
    if (dev === null) return 0;
    if (this.names[dev.ifindex] !== dev.name) {
      this.names[dev.ifindex] = dev.name;
      this.known[dev.ifindex] = this.idOf(dev.name);
    }
    return this.known[dev.ifindex];
  }
}

const KEY_FIELDS_MAX = 16;
/** The key that {@link loadKey} has loaded, with one number per field. */
export const loadedKey = new Uint32Array(KEY_FIELDS_MAX);

/** Returns false if the packet lacks a field. */
export function loadKey(
  keys: readonly Selector[],
  names: NftNameIds,
  skb: Skb,
  inDev: NetDevice | null,
  outDev: NetDevice | null,
): boolean {
  for (let i = 0; i < keys.length; i++) {
    const value = loadField(keys[i], names, skb, inDev, outDev);
    if (value === LOAD_BREAK) return false;
    loadedKey[i] = value;
  }
  return true;
}

/** Returns one field of a key, or {@link LOAD_BREAK} if the packet lacks it. */
function loadField(
  key: Selector,
  names: NftNameIds,
  skb: Skb,
  inDev: NetDevice | null,
  outDev: NetDevice | null,
): number {
  switch (key.load) {
    case L_IIFNAME:
      return names.ofDevice(inDev);
    case L_OIFNAME:
      return names.ofDevice(outDev);
    case L_MAC: {
      if (!hasEthernet(skb, inDev)) return LOAD_BREAK;
      const at = skb.macOff + key.off;
      return names.ofMac(skb.view.getUint16(at), skb.view.getInt32(at + 2));
    }
    default:
      return nftLoad(key, skb, inDev, outDev);
  }
}
