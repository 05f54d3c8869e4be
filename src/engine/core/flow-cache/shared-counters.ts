/**
 * The counters of a shared path. A process runs after most packets of a short connection, and would flush ordinary deferred
 * counters each time. So those of rules and SNMP wait until they are read, and the others are updated at once.
 */
import { addRxCounters, addTxCounters } from "../dev.ts";
import type { Kernel } from "../kernel.ts";
import type { NetDevice } from "../net-device.ts";
import { applyEffects, EffectList, PendingCounters, UnreadCounters } from "./actions.ts";

interface DeviceCount {
  readonly dev: NetDevice;
  readonly lengthDelta: number;
}

const onePacket = new PendingCounters();
onePacket.packets = 1;

export class SharedCounters {
  private readonly unread: UnreadCounters;
  /** Devices are in flat lists, which need no call for each. */
  private readonly received: DeviceCount[] = [];
  private readonly sent: DeviceCount[] = [];
  private readonly others = new EffectList();

  constructor(all: EffectList) {
    const { effects, targets, lengthDeltas, args } = all;
    this.unread = new UnreadCounters(all);
    effects.forEach((effect, i) => {
      const lengthDelta = lengthDeltas[i];
      if (effect === addRxCounters) this.received.push({ dev: targets[i] as NetDevice, lengthDelta });
      else if (effect === addTxCounters) this.sent.push({ dev: targets[i] as NetDevice, lengthDelta });
      else if (!effect.isFlushedOnRead) this.others.add(effect, targets[i], lengthDelta, args[i]);
    });
  }

  /** Counts a packet that has `lenBytes` at the lookup point. */
  count(lenBytes: number, kernel: Kernel): void {
    const { received, sent, others } = this;
    for (let i = 0; i < received.length; i++) {
      const { dev, lengthDelta } = received[i];
      dev.rxPackets++;
      dev.rxBytes += lenBytes + lengthDelta;
    }
    for (let i = 0; i < sent.length; i++) {
      const { dev, lengthDelta } = sent[i];
      dev.txPackets++;
      dev.txBytes += lenBytes + lengthDelta;
    }
    onePacket.bytes = lenBytes;
    onePacket.lastNs = kernel.sim.now;
    this.unread.add(onePacket, kernel);
    applyEffects(others, others.targets, onePacket);
  }
}
