/** Link types of capture files by number, name and description (pcap-linktype(7), pcap.c of libpcap 1.10). */
export const LINKTYPE_NULL = 0;
/** Ethernet frames. */
export const LINKTYPE_ETHERNET = 1;
export const LINKTYPE_PPP = 9;
/** IP packets without a link header, as on tunnel devices. */
export const LINKTYPE_RAW = 101;
export const LINKTYPE_LOOP = 108;
/** Packets with the Linux cooked header, version 1. */
export const LINKTYPE_LINUX_SLL = 113;
export const LINKTYPE_IPV4 = 228;
export const LINKTYPE_IPV6 = 229;
export const LINKTYPE_NFLOG = 239;
/** Packets with the Linux cooked header, version 2. */
export const LINKTYPE_LINUX_SLL2 = 276;

const LINK_TYPES: ReadonlyMap<number, string> = new Map([
  [LINKTYPE_NULL, "NULL (BSD loopback)"],
  [LINKTYPE_ETHERNET, "EN10MB (Ethernet)"],
  [6, "IEEE802 (Token ring)"],
  [8, "SLIP (SLIP)"],
  [LINKTYPE_PPP, "PPP (PPP)"],
  [10, "FDDI (FDDI)"],
  [50, "PPP_SERIAL (PPP over serial)"],
  [51, "PPP_ETHER (PPPoE)"],
  [100, "ATM_RFC1483 (RFC 1483 IP-over-ATM)"],
  [LINKTYPE_RAW, "RAW (Raw IP)"],
  [104, "C_HDLC (Cisco HDLC)"],
  [105, "IEEE802_11 (802.11)"],
  [107, "FRELAY (Frame Relay)"],
  [LINKTYPE_LOOP, "LOOP (OpenBSD loopback)"],
  [LINKTYPE_LINUX_SLL, "LINUX_SLL (Linux cooked v1)"],
  [117, "PFLOG (OpenBSD pflog file)"],
  [119, "PRISM_HEADER (802.11 plus Prism header)"],
  [127, "IEEE802_11_RADIO (802.11 plus radiotap header)"],
  [187, "BLUETOOTH_HCI_H4 (Bluetooth HCI UART transport layer)"],
  [189, "USB_LINUX (USB with Linux header)"],
  [192, "PPI (Per-Packet Information)"],
  [195, "IEEE802_15_4 (IEEE 802.15.4 with FCS)"],
  [201, "BLUETOOTH_HCI_H4_WITH_PHDR (Bluetooth HCI UART transport layer plus pseudo-header)"],
  [220, "USB_LINUX_MMAPPED (USB with padded Linux header)"],
  [LINKTYPE_IPV4, "IPV4 (Raw IPv4)"],
  [LINKTYPE_IPV6, "IPV6 (Raw IPv6)"],
  [LINKTYPE_NFLOG, "NFLOG (Linux netfilter log messages)"],
  [249, "USBPCAP (USB with USBPcap header)"],
  [253, "NETLINK (Linux netlink)"],
  [LINKTYPE_LINUX_SLL2, "LINUX_SLL2 (Linux cooked v2)"],
]);

/** Returns tcpdump's name for a link type, or the number if it is unknown. */
export function linkTypeText(linkType: number): string {
  return LINK_TYPES.get(linkType) ?? String(linkType);
}

/** Replaces the platform-specific numbers for raw IP, which predate LINKTYPE_RAW (pcap-common.c). */
export function canonicalLinkType(linkType: number): number {
  return linkType === 12 || linkType === 14 ? LINKTYPE_RAW : linkType;
}
