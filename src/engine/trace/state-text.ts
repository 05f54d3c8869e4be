/** Words the events of a namespace's history. Frame comments, traces and causes all use this text. */
import type { StateEvent } from "../core/state-history.ts";

const WORDS: Readonly<Record<StateEvent["table"], { entry: string; refusal: string }>> = {
  conntrack: { entry: "conntrack entry", refusal: "the conntrack table is full" },
  ipvs: { entry: "IPVS connection", refusal: "the IPVS real server is at its connection limit" },
  gateway: { entry: "NAT mapping", refusal: "no port is free for a new mapping" },
  neighbour: { entry: "neighbour entry", refusal: "the neighbour table is full" },
  "nat-ports": { entry: "port", refusal: "no source port is free for the translation" },
  "local-ports": { entry: "port", refusal: "no local port is free" },
  backlog: { entry: "connection", refusal: "the listener's accept queue is full" },
};

/** Returns a clause such as `the IPVS connection expired after 900 s idle (ipvsadm --set tcp)`. */
export function stateText({ table, kind, setting, value }: StateEvent): string {
  const { entry, refusal } = WORDS[table];
  switch (kind) {
    case "expired":
      return `the ${entry} expired after ${value} s idle (${setting})`;
    case "evicted":
      return `the ${entry} was evicted from a full table (${setting} allows ${value})`;
    case "flushed":
      return `the ${entry} was flushed (${setting})`;
    case "refused":
      return `${refusal} (${setting} allows ${value})`;
  }
}
