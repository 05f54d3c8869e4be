import type { Headers } from "../../src/engine/trace/journey.ts";
import { parseIp } from "../../src/engine/wire/ip-address.ts";

/** Completes the headers of an invented hop with the addresses as numbers. */
export const addressed = <T extends Partial<Headers>>(headers: T) =>
  ({
    ...headers,
    ...(headers.src && { saddr: parseIp(headers.src) }),
    ...(headers.dst && { daddr: parseIp(headers.dst) }),
  }) as T & Pick<Headers, "saddr" | "daddr">;
