import { createLab } from "../../../src/library/create-lab.ts";
import { NETWORK } from "./routed-script.ts";

export const RULE = "-A PREROUTING -d 203.0.113.1 -p tcp --dport 80 -j DNAT --to";
export const DNAT = `iptables -t nat ${RULE}`;
export const table = (server: string) =>
  `table ip t {\nchain c {\ntype nat hook prerouting priority -100\nip daddr 203.0.113.1 tcp dport 80 dnat to ${server}\n}\n}\n`;

export const labOf = (script: string, files = {}) =>
  createLab({ file: "up.sh", source: `. ./net.sh\n${script}\n`, files: { "net.sh": NETWORK, ...files } });
export const explain = (script: string, files = {}) =>
  labOf(script, files).explain({ from: "client", to: "203.0.113.1:80" });
