/** The interface of a congestion control algorithm (struct tcp_congestion_ops). Each connection has its own instance. */
import type { AckEvent } from "./tcp-ack-event.ts";
import type { CongestionControl } from "./tcp-cong-names.ts";
import type { RateSampler } from "./tcp-rate.ts";
import type { TcpSock } from "./tcp-sock.ts";

export interface CongestionOps {
  readonly name: CongestionControl;
  /**
   * The sampler of an algorithm that follows the delivery rate, or null. Such a connection is paced, and TCP does
   * not reduce its window after a recovery or an idle period.
   */
  readonly sampler: RateSampler | null;
  /** Starts on an established connection. */
  init(sk: TcpSock): void;
  /** Receives the RTT of the newest segment that an ACK covers, before loss detection. */
  onRtt?(sk: TcpSock, rttUs: number): void;
  /** Sets the window and the pacing rate at the end of an ACK. */
  onAck(sk: TcpSock, ack: AckEvent): void;
  /** Runs before data is sent into an empty network. */
  onTxStart?(sk: TcpSock): void;
  /** Runs when the connection enters the state Loss. */
  onLoss?(sk: TcpSock): void;
  /** Returns the slow start threshold after a sign of congestion, in segments. */
  ssthresh(sk: TcpSock): number;
  /** Returns the window after that sign has proved false, in segments. */
  undoCwnd(sk: TcpSock): number;
  /** Returns the number of segments below which the pacing rate does not shrink a burst. */
  minBurst(sk: TcpSock): number;
}
