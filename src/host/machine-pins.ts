/**
 * Per-machine pins: lists of values from the lab file that programs use in place of random or default ones.
 */
import { Pinned, type PinnedPart } from "../util/pinned.ts";

type ByMachine<T> = Readonly<Record<string, readonly PinnedPart<T>[]>>;

/** The pinned values of all machines, by machine name. */
export interface MachinePinLists {
  /** DNS query IDs, in the order of the queries. */
  readonly queryIds?: ByMachine<number>;
  /** Client cookies of dig (RFC 7873), 16 hexadecimal digits each. */
  readonly cookies?: ByMachine<string>;
  /**
   * Source ports of the queries that dockerd and its embedded DNS servers send to the host's name servers.
   */
  readonly queryPorts?: ByMachine<number>;
  /**
   * Types (A or AAAA) of dockerd's queries to the host's name server, in the order in which they are sent.
   */
  readonly questions?: ByMachine<string>;
  /** The type (A or AAAA) that an embedded DNS server answers first when both queries arrive together. */
  readonly replies?: ByMachine<string>;
  /** Ports that source NAT selects when the original port is in use. */
  readonly natPorts?: ByMachine<number>;
  /** Monotonic clock readings that programs write into packets, in ns. */
  readonly clock?: ByMachine<number>;
  /** Durations of successive computations of programs, in ns. */
  readonly work?: ByMachine<number>;
  /** CPU stalls before each frame is taken from a NIC, in ns since the previous frame. */
  readonly pauses?: ByMachine<number>;
  /** CPU stalls before each encrypted packet is sent, in ns since the previous packet. */
  readonly encryptions?: ByMachine<number>;
}

export function machinePins(lists: MachinePinLists = {}, machine = "") {
  const pinned = <T>(list: ByMachine<T> | undefined): Pinned<T> => new Pinned(list?.[machine]);
  return {
    queryIds: pinned(lists.queryIds),
    cookies: pinned(lists.cookies),
    queryPorts: pinned(lists.queryPorts),
    questions: pinned(lists.questions),
    replies: pinned(lists.replies),
    natPorts: pinned(lists.natPorts),
    clock: pinned(lists.clock),
    work: pinned(lists.work),
    pauses: lists.pauses?.[machine] ? pinned(lists.pauses) : null,
    encryptions: lists.encryptions?.[machine] ? pinned(lists.encryptions) : null,
  } as const;
}
