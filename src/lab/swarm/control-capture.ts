/**
 * Records the Swarm control plane (TCP port 2377) from the start of the lab. Decrypting TLS requires the
 * handshake, and these connections last for days. Each connection is written once, as seen on the NIC of the
 * manager that accepted it.
 */

import type { NetDevice } from "../../engine/core/net-device.ts";
import type { NetworkCapture } from "../../engine/network-capture.ts";
import type { CaptureLimits } from "../../engine/pcap/capture-limits.ts";
import { PacketIndex } from "../../engine/pcap/packet-index.ts";
import { Recorder } from "../../engine/pcap/recorder.ts";
import { PACKETS_ONCE } from "../../engine/trace/merge.ts";
import { interfaceLabel } from "../../engine/trace/packet-fate.ts";
import { ETH_HLEN, ETH_P_IP, ETH_P_IPV6 } from "../../engine/wire/ethernet.ts";
import { ipHeaderLen, ipProtocol } from "../../engine/wire/inet.ts";
import { IP_HLEN, IPPROTO_TCP } from "../../engine/wire/ipv4.ts";
import { TCP_HLEN, TCP_SYN, tcpFlags } from "../../engine/wire/tcp.ts";
import { framePayload } from "../../swarm/decode/frame-payload.ts";
import type { SecretLog } from "../../swarm/decode/secret-log.ts";
import { MANAGER_PORT } from "../../swarm/manager/manager-port.ts";
import type { Lab } from "../lab.ts";
import type { ControlPlaneCapture } from "../orchestrator.ts";
import { runsDocker } from "./conventions.ts";

/**
 * Reports whether a frame is to or from the manager port. It runs for every frame on a Docker machine's NIC,
 * so it checks as little as possible.
 */
function isManagerPort(_bytes: Uint8Array, view: DataView, off: number, lenBytes: number): boolean {
  const ip = off + ETH_HLEN;
  if (lenBytes < ETH_HLEN + IP_HLEN + TCP_HLEN) return false;
  const type = view.getUint16(ip - 2);
  if (type !== ETH_P_IP && type !== ETH_P_IPV6) return false;
  if (ipProtocol(view, ip) !== IPPROTO_TCP) return false;
  const l4 = ip + ipHeaderLen(view, ip);
  return view.getUint16(l4) === MANAGER_PORT || view.getUint16(l4 + 2) === MANAGER_PORT;
}

/** The frames of one TCP connection. */
interface Conversation {
  /** The recorder's ID of the interface. */
  readonly interfaceId: number;
  readonly frames: number[];
  lastNs: number;
}

export class ManagerCapture implements ControlPlaneCapture {
  private readonly lab: Lab;
  private readonly secrets: SecretLog;
  private readonly recorder: Recorder;

  constructor(lab: Lab, secrets: SecretLog) {
    this.secrets = secrets;
    this.lab = lab;
    this.recorder = new Recorder(lab.sim, { filter: isManagerPort });
    const dockerMachines = new Set(lab.spec.machines.filter(runsDocker).map(({ name }) => name));
    const up = (dev: NetDevice) => {
      const { kernel, name } = dev.ns;
      if (dev.ops?.kind === "nic" && dockerMachines.has(kernel.name))
        this.recorder.attach(dev, kernel.name, name);
    };
    for (const { hostNs } of lab.machines.values()) for (const dev of hostNs.devices()) if (dev.isUp) up(dev);
    lab.watchers.push({ up, unregistering: (dev) => this.recorder.detach(dev) });
  }

  /**
   * Returns a pcapng file with the connections that were active on the capture's interfaces, each from its
   * SYN, and their TLS secrets. Returns null if there were none.
   */
  pcapng(capture: NetworkCapture, limits?: CaptureLimits): Uint8Array | null {
    const { startedNs, stoppedNs } = capture;
    const { recorder } = this;
    const untilNs = stoppedNs ?? this.lab.sim.now;
    const wanted = new Set(capture.recorder.interfaces.map(interfaceLabel));
    const frames = this.conversations(untilNs)
      .filter(
        ({ lastNs, interfaceId }) =>
          lastNs >= startedNs && wanted.has(interfaceLabel(recorder.interfaces[interfaceId])),
      )
      .flatMap((conversation) => conversation.frames)
      .sort((a, b) => a - b);
    if (frames.length === 0) return null;
    const writer = capture.mergedWriter({
      interfaces: recorder.interfaces,
      newKeyLog: () => this.secrets.tlsBetween(recorder.frameTimeNs(frames[0]), untilNs),
      reader: null,
      events: [],
      selection: PACKETS_ONCE,
      limits,
    });
    const index = new PacketIndex();
    const file = writer.wholeFile(frames.map((i) => index.add(recorder.sightingAt(i))));
    return writer.frameCount === 0 ? null : file;
  }

  private conversations(untilNs: number): Conversation[] {
    const { recorder } = this;
    const all: Conversation[] = [];
    const open = new Map<string, Conversation>();
    for (let i = 0; i < recorder.frameCount && recorder.frameTimeNs(i) <= untilNs; i++) {
      const bytes = recorder.frameBytes(i);
      const { saddr, sport, daddr, dport, l4 } = framePayload(bytes, recorder.frameLinkType(i))!;
      const isReply = recorder.frameOutgoing(i);
      if ((isReply ? sport : dport) !== MANAGER_PORT) continue;
      const endpoints = isReply ? `${daddr}:${dport} ${saddr}` : `${saddr}:${sport} ${daddr}`;
      const interfaceId = recorder.frameInterface(i);
      const id = `${interfaceId} ${endpoints}`;
      const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
      if (!isReply && (tcpFlags(view, l4) & TCP_SYN) !== 0) {
        const conversation = { interfaceId, frames: [], lastNs: 0 };
        all.push(conversation);
        open.set(id, conversation);
      }
      const conversation = open.get(id);
      if (conversation === undefined) continue;
      conversation.frames.push(i);
      conversation.lastNs = recorder.frameTimeNs(i);
    }
    return all;
  }
}
