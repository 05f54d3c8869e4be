/** What the ACK being processed has revealed (the FLAG_* bits and struct rate_sample). The next ACK overwrites it. */
import { DOUBLE } from "../../util/double.ts";
import type { TcpSock } from "./tcp-sock.ts";

/** The segment has data, or changes the send window. */
export const FLAG_DATA = 0x1;
export const FLAG_WIN_UPDATE = 0x2;
/** It acknowledges whole segments: with data, retransmitted ones, or the SYN. */
export const FLAG_DATA_ACKED = 0x4;
export const FLAG_RETRANS_ACKED = 0x8;
export const FLAG_SYN_ACKED = 0x10;
export const FLAG_DATA_SACKED = 0x20;
export const FLAG_ECE = 0x40;
/** A segment from before the last timeout has arrived without a retransmission. */
export const FLAG_ORIGINAL_ARRIVED = 0x80;
export const FLAG_UNA_ADVANCED = 0x100;
/** It reports a duplicate, which may be that of a loss probe. */
export const FLAG_DSACK = 0x200;
export const FLAG_DSACK_TLP = 0x400;
/** The retransmission timer must restart. */
export const FLAG_SET_TIMER = 0x800;
/** It covers one short segment, so its RTT may include the peer's delayed ACK timeout. */
export const FLAG_MAYBE_DELAYED = 0x1000;

export const FLAG_ACKED = FLAG_DATA_ACKED | FLAG_SYN_ACKED;
export const FLAG_NOT_DUP = FLAG_DATA | FLAG_WIN_UPDATE | FLAG_ACKED;
export const FLAG_ALERT = FLAG_DATA_SACKED | FLAG_ECE | FLAG_DSACK;
export const FLAG_PROGRESS = FLAG_ACKED | FLAG_DATA_SACKED;

export class AckEvent {
  flags = 0;
  /** SND.UNA, the end of the highest SACK and the segments in the network before this ACK. */
  priorUna = 0;
  priorSackHigh = 0;
  priorInFlight = 0;
  /** The segments that it newly shows as delivered and as lost. */
  delivered = 0;
  lost = 0;
  /** The RTTs of the oldest and the newest segment that give a valid sample, or -1. */
  oldestRttUs = -1;
  rttUs = -1;
  /** When the most recently sent of the delivered segments left, or -1, and its slot in the write queue. */
  newestSentNs = DOUBLE;
  newestSlot = 0;

  start(sk: TcpSock): void {
    this.flags = 0;
    this.priorUna = sk.sndUna;
    this.priorSackHigh = sk.highestSack();
    this.priorInFlight = sk.packetsInFlight();
    this.delivered = 0;
    this.lost = 0;
    this.oldestRttUs = -1;
    this.rttUs = -1;
    this.newestSentNs = -1;
  }

  /** Reports whether any of the FLAG_* bits is set. */
  has(flags: number): boolean {
    return (this.flags & flags) !== 0;
  }
}

export const ackEvent = new AckEvent();
