/** The port options that the tcp, udp, sctp and dccp matches share. */
import { parseNumber } from "../../libxtables/names.ts";
import { type OptionDef, parameterProblem } from "../../libxtables/options.ts";
import { type ServiceProto, serviceName, servicePort } from "../../libxtables/services.ts";
import { not, type Range, rangeText } from "./packet.ts";

export const PORT_OPTIONS: readonly OptionDef[] = [
  { name: "source-port", arg: true, invert: true },
  { name: "sport", arg: true, invert: true, alias: "source-port" },
  { name: "destination-port", arg: true, invert: true },
  { name: "dport", arg: true, invert: true, alias: "destination-port" },
];

/** Inversion bits of the port options (XT_TCP_INV_SRCPT, XT_TCP_INV_DSTPT). */
export const INV_SPORT = 1;
export const INV_DPORT = 2;

/** Parses a port number or a service name of the protocol (xtables_parse_port). */
export function parsePort(text: string, proto: ServiceProto): number {
  const number = parseNumber(text);
  const port = number !== null && number <= 0xffff ? number : servicePort(text, proto);
  if (port === null) parameterProblem(`invalid port/service \`${text}' specified`);
  return port;
}

/** Parses `PORT`, `LOW:HIGH`, `LOW:` or `:HIGH` for the tcp and sctp matches (parse_tcp_ports). */
export function parsePortRange(text: string, proto: ServiceProto): Range {
  const colon = text.indexOf(":");
  if (colon < 0) return [parsePort(text, proto), parsePort(text, proto)];
  const low = colon === 0 ? 0 : parsePort(text.slice(0, colon), proto);
  const high = colon === text.length - 1 ? 0xffff : parsePort(text.slice(colon + 1), proto);
  if (low > high) parameterProblem("invalid portrange (min > max)");
  return [low, high];
}

export function portInRange(port: number, range: Range, inverted: boolean): boolean {
  return (port >= range[0] && port <= range[1]) !== inverted;
}

export function savePorts(option: string, range: Range, invert: boolean): string {
  if (range[0] === 0 && range[1] === 0xffff && !invert) return "";
  return `${not(invert)} --${option} ${rangeText(range)}`;
}

export function portText(port: number, proto: ServiceProto, numeric: boolean): string {
  return numeric ? String(port) : serviceName(port, proto);
}

/** Formats ports for `iptables -L`, as in `dpt:http` or `dpts:80:90`. */
export function printPorts(
  name: string,
  range: Range,
  invert: boolean,
  proto: ServiceProto,
  numeric: boolean,
): string {
  if (range[0] === 0 && range[1] === 0xffff && !invert) return "";
  const low = `${invert ? "!" : ""}${portText(range[0], proto, numeric)}`;
  return range[0] === range[1] ? ` ${name}:${low}` : ` ${name}s:${low}:${portText(range[1], proto, numeric)}`;
}
