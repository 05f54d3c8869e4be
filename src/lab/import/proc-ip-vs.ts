/** Reads /proc/net/ip_vs (ip_vs_info_seq_show), which a dump has if the node lacks `ipvsadm`. */
import { formatIp4 } from "../../engine/wire/address.ts";
import { UsageError } from "../../util/errors.ts";
import type { DumpSection } from "./dump.ts";
import type { Problems } from "./problems.ts";

/** The arguments of one `ipvsadm` command, and the line of the dump that it comes from. */
export interface IpvsCommand {
  readonly line: number;
  readonly argv: readonly string[];
}

export const UNMODELLED_SERVICES =
  "skipped IPVS services for SCTP and IPv6: SCTP is not modelled, and IPv6 needs a dump with ipvsadm and IPv6 addresses";

const HEADER = /^(?:IP Virtual Server|Prot |\s*-> RemoteAddress|\s*$)/;
const SERVICE = /^(FWM|TCP|UDP)\s+([0-9A-F]{8})(?::([0-9A-F]{4}))?\s+(\S+)\s*(ops)?\s*(persistent.*)?$/;
const DEST = /^\s*-> ([0-9A-F]{8}):([0-9A-F]{4})\s+(Masq|Route|Tunnel)\s+(\d+)\s/;
const FLAGS: Readonly<Record<string, string>> = {
  FWM: "-f",
  TCP: "-t",
  UDP: "-u",
  Masq: "-m",
  Route: "-g",
  Tunnel: "-i",
};

const hex = (digits: string): number => Number.parseInt(digits, 16);
const endpoint = (addr: string, port: string): string => `${formatIp4(hex(addr) | 0)}:${hex(port)}`;

/** Returns commands that rebuild the listing. The kernel prepends real servers, so they come in reverse order. */
export function commandsOfProcFile(section: DumpSection, problems: Problems): IpvsCommand[] {
  const services: IpvsCommand[] = [];
  const dests: IpvsCommand[] = [];
  let key: readonly string[] = [];
  let isSkipped = false;
  section.text.split("\n").forEach((row, i) => {
    const line = section.line + i;
    if (!/^\s*->/.test(row)) isSkipped = /^(SCTP|(TCP|UDP) +\[)/.test(row);
    if (isSkipped) problems.note(UNMODELLED_SERVICES);
    if (isSkipped || HEADER.test(row)) return;
    problems.attempt(line, row, () => {
      const [service, dest] = [SERVICE.exec(row), DEST.exec(row)];
      if (service !== null) {
        const [, protocol, addr, port = "0", scheduler, onePacket, persistence] = service;
        key = [FLAGS[protocol], protocol === "FWM" ? String(hex(addr)) : endpoint(addr, port)];
        services.push({
          line,
          argv: ["-A", ...key, "-s", scheduler, ...(onePacket ? ["-o"] : []), ...(persistence ? ["-p"] : [])],
        });
        // The timeout is in jiffies, whose length the dump does not give.
        if (persistence)
          problems.note(
            "persistent IPVS services get the default timeout and mask, because the node lacks ipvsadm",
          );
      } else if (dest !== null) {
        const [, addr, port, method, weight] = dest;
        dests.push({ line, argv: ["-a", ...key, "-r", endpoint(addr, port), FLAGS[method], "-w", weight] });
      } else throw new UsageError("expected an IPv4 line of /proc/net/ip_vs for TCP, UDP or a firewall mark");
    });
  });
  return [...services, ...dests.reverse()];
}
