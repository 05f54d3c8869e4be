/** Formats the optional details of `ss`: timers (-o), inode and cookie (-e), and TCP state (-i). */

import type { Sock } from "../../../engine/socket/sock.ts";
import { TCP_LISTEN, TCP_TIME_WAIT } from "../../../engine/socket/sock.ts";
import { Bbr, UNIT_GAIN } from "../../../engine/tcp/tcp-bbr.ts";
import { tcpTimes } from "../../../engine/tcp/tcp-chrono.ts";
import { TcpTimewaitSock } from "../../../engine/tcp/tcp-minisocks.ts";
import { TcpSock } from "../../../engine/tcp/tcp-sock.ts";
import { socketInode } from "../socket-table.ts";

/** Formats a duration such as `119min`, `56sec` or `200ms`. */
function timeText(ms: number): string {
  const [minutes, seconds] = [Math.floor(ms / 60_000), Math.floor((ms % 60_000) / 1000)];
  if (minutes > 0)
    return minutes > 9 ? `${minutes}min` : `${minutes}min${seconds === 0 ? "" : `${seconds}sec`}`;
  const rest = Math.floor(ms % 1000);
  if (seconds > 9) return `${seconds}sec`;
  return seconds > 0 ? `${seconds}${rest === 0 ? "" : `.${String(rest).padStart(3, "0")}`}sec` : `${rest}ms`;
}

/** Formats the pending timer: timewait, retransmission, zero-window probe or keepalive. */
export function timerText(sk: Sock): string {
  const { now } = sk.ns.kernel.sim;
  const left = (atNs: number) => timeText(Math.max(0, (atNs - now) / 1e6));
  if (sk instanceof TcpTimewaitSock) return ` timer:(timewait,${left(sk.dueNs)},0)`;
  if (!(sk instanceof TcpSock) || sk.state === TCP_LISTEN) return "";
  if (sk.writeTimer.armed) {
    const name = sk.queue.inFlight > 0 ? "on" : "persist";
    return ` timer:(${name},${left(sk.writeTimer.expiresNs)},${name === "on" ? sk.retransmits : sk.probesOut})`;
  }
  return sk.keepTimer.armed ? ` timer:(keepalive,${left(sk.keepTimer.expiresNs)},${sk.probesOut})` : "";
}

/** Formats the inode and socket cookie. */
export function extendedText(sk: Sock): string {
  const inode = socketInode(sk);
  const isTimeWait = sk.state === TCP_TIME_WAIT;
  const shutdown = sk.state === TCP_LISTEN || isTimeWait ? "" : " <->";
  return ` ino:${isTimeWait ? 0 : inode} sk:${inode.toString(16)}${isTimeWait ? "" : ` cgroup:/${shutdown}`}`;
}

const general = (value: number): string => String(Number(value.toPrecision(6)));

/** Formats a rate with three significant digits, such as `1.5Mbps`. */
function rateText(bitsPerSecond: number): string {
  for (const [size, unit] of [
    [1e12, "T"],
    [1e9, "G"],
    [1e6, "M"],
    [1e3, "k"],
  ] as const)
    if (bitsPerSecond >= size) return `${Number((bitsPerSecond / size).toPrecision(3))}${unit}bps`;
  return `${Math.floor(bitsPerSecond)}bps`;
}

function bbrText({ estimate, minRttUs, pacingGain, cwndGain }: Bbr, mss: number): string {
  const gains = `pacing_gain:${general(pacingGain / UNIT_GAIN)},cwnd_gain:${general(cwndGain / UNIT_GAIN)}`;
  return `bbr:(bw:${rateText(estimate.rate * mss * 8e9)},mrtt:${general(minRttUs / 1000)},${gains})`;
}

/** Formats the sender's times of at least a millisecond. */
function timeFields(sk: TcpSock): string[] {
  const { busyNs, rwndLimitedNs, sndbufLimitedNs } = tcpTimes(sk);
  return Object.entries({ busy: busyNs, rwnd_limited: rwndLimitedNs, sndbuf_limited: sndbufLimitedNs })
    .filter(([, ns]) => ns >= 1e6)
    .map(
      ([name, ns]) =>
        `${name}:${Math.floor(ns / 1e6)}ms${name === "busy" ? "" : `(${((100 * ns) / busyNs).toFixed(1)}%)`}`,
    );
}

/** Formats the fields of tcp_info that are modelled. */
export function infoText(sk: Sock): string {
  if (!(sk instanceof TcpSock)) return "";
  const parts: string[] = [];
  const add = (shown: boolean, text: string) => {
    if (shown) parts.push(text);
  };
  const since = (atNs: number) => Math.floor((sk.ns.kernel.sim.now - atNs) / 1e6);
  const isConnected = sk.state !== TCP_LISTEN;
  add(sk.tstampOk, "ts");
  add(sk.sackOk, "sack");
  add(sk.ecnFlags !== 0, "ecn");
  parts.push(sk.congestionControl);
  add(sk.wscaleOk, `wscale:${sk.sndWscale},${sk.rcvWscale}`);
  if (isConnected) {
    const rttMs = sk.srttUs / 8000;
    parts.push(`rto:${general(sk.rtoNs / 1e6)}`);
    add(sk.backoff > 0, `backoff:${sk.backoff}`);
    add(rttMs > 0, `rtt:${general(rttMs)}/${general(sk.mdevUs / 4000)}`);
    add(sk.atoNs > 0, `ato:${general(sk.atoNs / 1e6)}`);
    parts.push(`mss:${sk.mssCache} pmtu:${sk.pmtuCookie} rcvmss:${sk.rcvMss} advmss:${sk.advmss}`);
    parts.push(`cwnd:${sk.sndCwnd}`);
    add(sk.sndSsthresh < 0x7fffffff, `ssthresh:${sk.sndSsthresh}`);
    add(sk.bytesAcked > 0, `bytes_acked:${sk.bytesAcked}`);
    if (sk.ca instanceof Bbr) parts.push(bbrText(sk.ca, sk.mssCache));
    add(rttMs > 0, `send ${rateText((sk.sndCwnd * sk.mssCache * 8000) / rttMs)}`);
    parts.push(
      `lastsnd:${since(sk.lsndTimeNs)} lastrcv:${since(sk.lrcvTimeNs)} lastack:${since(sk.rcvTstampNs)}`,
    );
    add(sk.pacingRate > 0, `pacing_rate ${rateText(sk.pacingRate * 8)}`);
    parts.push(`delivered:${sk.delivered}`, ...timeFields(sk));
    add(sk.queue.inFlight > 0, `unacked:${sk.queue.inFlight}`);
    add(sk.totalRetrans > 0, `retrans:${sk.retransOut}/${sk.totalRetrans}`);
    add(sk.lostOut > 0, `lost:${sk.lostOut}`);
    add(sk.sackedOut > 0, `sacked:${sk.sackedOut}`);
    add(sk.dsackDups > 0, `dsack_dups:${sk.dsackDups}`);
    add(sk.reordering !== 3, `reordering:${sk.reordering}`);
    add(sk.reordSeen > 0, `reord_seen:${sk.reordSeen}`);
    parts.push(`rcv_space:${sk.rcvqSpace} rcv_ssthresh:${sk.rcvSsthresh}`);
    add(sk.minRttUs < 0x7fffffff, `minrtt:${general(sk.minRttUs / 1000)}`);
    parts.push(`snd_wnd:${sk.sndWnd}`);
  } else parts.push(`cwnd:${sk.sndCwnd}`);
  return `\n\t ${parts.join(" ")}`;
}
