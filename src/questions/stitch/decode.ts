/** Fills the columns of {@link Frames} from capture files. It trusts IP lengths, and keeps no bytes. */
import { compileFilter } from "../../analysis/filter/filter.ts";
import { FilterError } from "../../analysis/filter/lexer.ts";
import { hasBadChecksum } from "../../engine/packet/checksums.ts";
import { type CapturedHeaderName, type Header, walkCaptured } from "../../engine/packet/headers.ts";
import type { CapturedFrame, CaptureInterface } from "../../engine/pcap/frame.ts";
import { etherTypeOf, type LinkHeader, linkHeaderOf } from "../../engine/pcap/link-header.ts";
import { LINKTYPE_ETHERNET, LINKTYPE_LINUX_SLL } from "../../engine/pcap/link-type.ts";
import { SEC } from "../../engine/sim/sim.ts";
import { endpointsAt } from "../../engine/trace/inner-packet.ts";
import { ARPOP_REPLY, arpIsEthIp4, arpOp, arpSpa, arpTpa } from "../../engine/wire/arp.ts";
import { ETH_HLEN, ETH_P_IP, ETH_P_IPV6, ethSrcLo } from "../../engine/wire/ethernet.ts";
import { ipDaddr, ipId, ipProtocol, ipSaddr, ipTotLen, ipTtl } from "../../engine/wire/inet.ts";
import { ipIsMulticast } from "../../engine/wire/ip-address.ts";
import { ip6FlowLabel } from "../../engine/wire/ipv6.ts";
import { udpDport } from "../../engine/wire/udp.ts";
import { vxlanVni } from "../../engine/wire/vxlan.ts";
import { UsageError } from "../../util/errors.ts";
import { FragmentCollector } from "./fragments.ts";
import {
  DATAGRAM,
  type FileFacts,
  Frames,
  IGNORED,
  PING,
  PONG,
  REJECTION,
  type Skip,
  type Source,
  TUNNELS,
} from "./frames.ts";
import { linkTypeError, RecordReader } from "./read.ts";
import { isWireGuard, kindOf, readContent, readQuote } from "./transport.ts";
import { WordTable } from "./word-table.ts";

export const MAX_FRAMES = 4_000_000;
/** Packet types of cooked frames. */
const [BROADCAST, MULTICAST, OTHER_HOST, OUTGOING] = [1, 2, 3, 4];
const LIMITED_BROADCAST = -1;
/** The bytes of a TCP header up to its flags, and the bytes of any transport header that an ICMP error quotes. */
const TCP_NEEDED_BYTES = 14;
const QUOTED_BYTES = 8;
const MAX_FILTERED_BYTES = 0xffff;

const NO_LINK_HEADER: LinkHeader = { length: 0 };

type Layer = Header<CapturedHeaderName>;

const isIp = ({ name, length }: Layer): boolean => length > 0 && (name === "ip" || name === "ip6");
const isIcmp = ({ name }: Layer): boolean => name === "icmp" || name === "icmp6";
const isTunnel = ({ name }: Layer): boolean => name === "vxlan" || name === "geneve" || name === "gre";

/** V8 does not inline `findLast`, and every frame passes here. */
function innermost(layers: readonly Layer[]): Layer | undefined {
  for (let i = layers.length - 1; i >= 0; i--) if (isIp(layers[i])) return layers[i];
  return undefined;
}

/** Throws CaptureError for a damaged file, and UsageError for a bad filter or too many frames. */
export function decodeFiles(sources: readonly Source[], filter: string): Frames {
  const decoder = new Decoder(filter);
  for (const source of sources) decoder.addFile(source);
  decoder.fragments.finish();
  return decoder.frames;
}

function compileSelection(filter: string): ReturnType<typeof compileFilter> {
  try {
    return compileFilter(filter);
  } catch (error) {
    if (!(error instanceof FilterError)) throw error;
    throw new UsageError(`--filter: ${error.message}; use tcpdump's syntax, such as "tcp port 80"`, 2);
  }
}

class Decoder {
  readonly frames = new Frames();
  readonly fragments = new FragmentCollector(this.frames);
  private readonly filter: ReturnType<typeof compileFilter> | null;
  private readonly places = new WordTable(4);
  private readonly forms = new WordTable(8);
  private readonly endpoints = new WordTable(4);
  private readonly pairs = new WordTable(4);
  private readonly filtered = new Uint8Array(ETH_HLEN + MAX_FILTERED_BYTES);
  private readonly filteredView = new DataView(this.filtered.buffer);
  /** The whole buffer of the current record, which many records share. */
  private view: DataView = this.filteredView;

  constructor(filter: string) {
    this.filter = filter === "" ? null : compileSelection(filter);
  }

  addFile(source: Source): void {
    const { frames } = this;
    const skipped = { cut: 0, encrypted: 0, protocol: 0, link: 0 };
    const file: FileFacts = {
      source,
      first: frames.count,
      count: 0,
      baseSec: 0,
      isTruncated: false,
      hasArp: false,
      skipped,
    };
    frames.files.push(file);
    const reader = new RecordReader(source);
    for (const record of reader.records()) {
      if (frames.count === MAX_FRAMES)
        throw new UsageError(
          `${source.path}: the files exceed the limit of ${MAX_FRAMES.toLocaleString("en")} frames; select a period with \`editcap -A START -B END\``,
          2,
        );
      if (file.count++ === 0) file.baseSec = record.sec;
      const frame = frames.add();
      frames.timeNs[frame] = (record.sec - file.baseSec) * SEC + record.nsec;
      const at = reader.stream.interfaces[record.interfaceId];
      const link = linkHeaderOf(at.linkType);
      if (link === undefined) {
        frames.place[frame] = this.placeOf(record, at, NO_LINK_HEADER);
        skipped.link++;
        continue;
      }
      const skip = this.decode(frame, record, at, link);
      if (skip === null) continue;
      // The filter cannot judge headers that were cut off. Without a snap length, the packet itself was malformed.
      if (skip === "cut") skipped[record.bytes.length < record.origLen ? "cut" : "protocol"]++;
      else skipped[skip] += frames.selected[frame];
    }
    if (skipped.link > 0 && skipped.link === file.count)
      throw linkTypeError(frames.placeOf(file.first).linkType, source);
    file.isTruncated = reader.isTruncated;
  }

  private decode(frame: number, record: CapturedFrame, at: CaptureInterface, link: LinkHeader): Skip | null {
    const { frames } = this;
    const { bytes } = record;
    if (bytes.buffer !== this.view.buffer) this.view = new DataView(bytes.buffer);
    const { view } = this;
    const start = bytes.byteOffset;
    frames.place[frame] = this.placeOf(record, at, link);
    if (bytes.length <= link.length) return "cut";
    const all = walkCaptured(view, etherTypeOf(link, view, start), start + link.length, start + bytes.length);
    const icmp = all.findIndex(isIcmp);
    const own = icmp < 0 ? all : all.slice(0, icmp + 1);
    const last = own[own.length - 1];
    if (last === undefined) return null;
    if (last.name === "arp") return this.decodeArp(frame, own, last);
    frames.selected[frame] = Number(this.matches(bytes, at.linkType, all));
    for (const layer of own) if (isIp(layer) && this.fragments.add(frame, view, layer.off)) return null;
    const ip = innermost(own);
    const outer = own.find(isIp);
    if (ip !== undefined) {
      const daddr = ipDaddr(view, ip.off);
      if (ipIsMulticast(daddr) || daddr === LIMITED_BROADCAST) return null;
      if (ip === outer && isForGroup(bytes, at.linkType, link)) return null;
    }
    if (last.name === "tcp" ? last.end - last.off < TCP_NEEDED_BYTES : last.length === 0) return "cut";
    if (ip === undefined || outer === undefined || last.name === "ethernet") return null;
    if (last.name === "esp") return "encrypted";
    const kind = kindOf(view, last);
    if (kind === IGNORED) return icmp < 0 ? "protocol" : null;

    const wireEnd = start + record.origLen;
    frames.ttl[frame] = ipTtl(view, ip.off);
    frames.outerTtl[frame] = ipTtl(view, outer.off);
    frames.outerBytes[frame] = this.lengthOf(outer, wireEnd);
    frames.id[frame] = ip.name === "ip" ? ipId(view, ip.off) : ip6FlowLabel(view, ip.off);
    if (link.packetType !== undefined && bytes[link.packetType] === OTHER_HOST)
      frames.forOtherHosts.add(frame);
    if (hasBadChecksum(view, own)) frames.badChecksums.add(frame);
    if (kind >= REJECTION) return this.decodeError(frame, kind, own, all.slice(icmp + 1));
    frames.kind[frame] = kind;
    frames.form[frame] = this.formOf(own, ip, kind, false);
    readContent(frames, frame, view, last, ip.off + this.lengthOf(ip, wireEnd));
    return kind === DATAGRAM && isWireGuard(frames, frame) ? "encrypted" : null;
  }

  private decodeArp(frame: number, own: Layer[], { off, length }: Layer): null {
    const { frames, view } = this;
    const outer = own.find(isIp);
    if (outer === undefined) frames.files.at(-1)!.hasArp = true;
    if (outer === undefined || length === 0 || !arpIsEthIp4(view, off)) return null;
    const [saddr, daddr] = [arpSpa(view, off), arpTpa(view, off)];
    const isReply = arpOp(view, off) === ARPOP_REPLY;
    frames.outerTtl[frame] = ipTtl(view, outer.off);
    frames.form[frame] = this.internForm(own, 0, saddr, daddr, 0, 0);
    frames.tunnelledArp.push({
      frame,
      isReply,
      asker: isReply ? daddr : saddr,
      target: isReply ? saddr : daddr,
    });
    return null;
  }

  private decodeError(frame: number, kind: number, own: Layer[], quote: Layer[]): Skip | null {
    const at = quote.findLastIndex(
      (layer) => isIp(layer) && layer.off + layer.length + QUOTED_BYTES <= layer.end,
    );
    if (at < 0) return "cut";
    const quotedKind = at + 1 < quote.length ? kindOf(this.view, quote[at + 1]) : IGNORED;
    if (quotedKind === IGNORED) return null;
    this.frames.kind[frame] = kind;
    this.frames.form[frame] = this.formOf(own, quote[at], quotedKind, true);
    readQuote(this.frames, frame, this.view, own.at(-1)!, quote[0]);
    return null;
  }

  /** Segmentation offload can leave the length field 0. */
  private lengthOf({ off, length }: Layer, wireEnd: number): number {
    const lenBytes = ipTotLen(this.view, off);
    return lenBytes > length ? lenBytes : wireEnd - off;
  }

  private placeOf(record: CapturedFrame, { name, linkType }: CaptureInterface, link: LinkHeader): number {
    const { bytes } = record;
    const { files, places } = this.frames;
    let { outgoing } = record;
    let ifindex = 0;
    let sender = 0;
    if (bytes.length >= link.length) {
      if (link.packetType !== undefined) outgoing = bytes[link.packetType] === OUTGOING;
      if (link.ifindex !== undefined) ifindex = this.view.getInt32(bytes.byteOffset + link.ifindex);
      if (linkType === LINKTYPE_ETHERNET && outgoing === undefined)
        sender = ethSrcLo(this.view, bytes.byteOffset);
    }
    const file = files.length - 1;
    const place = this.places.of(
      file,
      (record.interfaceId << 16) | linkType,
      ifindex || sender,
      Number(outgoing ?? -1),
    );
    if (place === places.length) {
      const direction = outgoing === undefined ? null : outgoing ? "out" : "in";
      places.push({ file, direction, name, ifindex, linkType, isMerged: linkType === LINKTYPE_LINUX_SLL });
    }
    return place;
  }

  /** Applies the filter to the frame, and to each IP packet in it as if that were a frame of its own. */
  private matches(bytes: Uint8Array, linkType: number, layers: readonly Layer[]): boolean {
    const { filtered, filteredView, view } = this;
    const filter = this.filter;
    if (filter === null) return true;
    const start = bytes.byteOffset;
    for (const [i, layer] of layers.entries()) {
      if (i === 0 && linkType === LINKTYPE_ETHERNET) {
        if (filter(bytes, view, start, bytes.length, linkType)) return true;
      } else if (isIp(layer)) {
        const lenBytes = Math.min(layer.end - layer.off, MAX_FILTERED_BYTES);
        filteredView.setUint16(ETH_HLEN - 2, layer.name === "ip" ? ETH_P_IP : ETH_P_IPV6);
        filtered.set(bytes.subarray(layer.off - start, layer.off - start + lenBytes), ETH_HLEN);
        if (filter(filtered, filteredView, 0, ETH_HLEN + lenBytes, LINKTYPE_ETHERNET)) return true;
      }
    }
    return false;
  }

  /** `ip` has the endpoints of a packet of `kind`. It is one of the frame's `own` layers, unless it is quoted. */
  private formOf(own: readonly Layer[], ip: Layer, kind: number, isQuoted: boolean): number {
    let { proto, saddr, daddr, sport, dport } = endpointsAt(this.view, ip.off);
    if (kind === PING) dport = 0;
    if (kind === PONG) sport = 0;
    if (isQuoted) [saddr, sport, daddr, dport] = [daddr, dport, saddr, sport];
    return this.internForm(own, proto, saddr, daddr, sport, dport);
  }

  private internForm(
    own: readonly Layer[],
    proto: number,
    saddr: number,
    daddr: number,
    sport: number,
    dport: number,
  ): number {
    const { view } = this;
    const outer = own.find(isIp)!;
    const header = own.find(isTunnel);
    const bareTunnel = outer === innermost(own) ? null : "ipip";
    const tunnel = header === undefined ? bareTunnel : (header.name as (typeof TUNNELS)[number]);
    // Geneve has its VNI where VXLAN does.
    const vni = header === undefined || tunnel === "gre" ? null : vxlanVni(view, header.off);
    const afterOuter = own[own.indexOf(outer) + 1];
    const tunnelPort = tunnel !== null && afterOuter.name === "udp" ? udpDport(view, afterOuter.off) : 0;
    const outerProto = ipProtocol(view, outer.off);
    const outerSaddr = ipSaddr(view, outer.off);
    const outerDaddr = ipDaddr(view, outer.off);
    const { row } = this.forms;
    row[0] = saddr;
    row[1] = daddr;
    row[2] = (sport << 16) | dport;
    row[3] = (tunnelPort << 16) | (outerProto << 8) | proto;
    row[4] = outerSaddr;
    row[5] = outerDaddr;
    row[6] = vni ?? -1;
    row[7] = tunnel === null ? -1 : TUNNELS.indexOf(tunnel);
    const form = this.forms.intern();
    if (form < this.frames.forms.length) return form;
    const src = this.endpoints.of(proto, saddr, sport);
    const dst = this.endpoints.of(proto, daddr, dport);
    const pair = this.pairs.of(Math.min(src, dst), Math.max(src, dst));
    this.frames.forms.push({
      proto,
      saddr,
      daddr,
      sport,
      dport,
      src,
      dst,
      pair,
      tunnel,
      vni,
      outerProto,
      outerSaddr,
      outerDaddr,
      tunnelPort,
    });
    return form;
  }
}

/** Reports whether the link header shows a broadcast or a multicast. */
function isForGroup(bytes: Uint8Array, linkType: number, { packetType }: LinkHeader): boolean {
  if (packetType !== undefined) return bytes[packetType] === BROADCAST || bytes[packetType] === MULTICAST;
  return linkType === LINKTYPE_ETHERNET && (bytes[0] & 1) === 1;
}
