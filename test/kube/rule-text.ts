/** Brings listings of kube-proxy's rules into a form in which only the order that matters counts. */

/** Matches the rules of the two Services that a lab and a recording cannot share. */
const SYSTEM = /default\/kubernetes|kube-system\/kube-dns|10\.96\.0\.10?\b/;
/** kube-proxy fills these chains in the arbitrary order of its Services. */
const SHARED = /^KUBE-(SERVICES|EXTERNAL-SERVICES|NODEPORTS|PROXY-FIREWALL)$/;

/** Returns the rules of `iptables-save` by table and chain, without counters. */
export function iptablesRules(listing: string): Record<string, string[]> {
  const chains: Record<string, string[]> = {};
  let table = "";
  for (const line of listing.replace(/^\[\d+:\d+\] /gm, "").split("\n")) {
    const [first, chain] = line.split(" ");
    if (line.startsWith("*")) table = line.slice(1);
    else if (line.startsWith(":")) chains[`${table} ${first.slice(1)}`] = [];
    else if (first === "-A") chains[`${table} ${chain}`].push(line);
  }
  return Object.fromEntries(
    Object.entries(chains).flatMap(([name, rules]) => {
      const own = rules.filter((rule) => !SYSTEM.test(rule));
      if (!SHARED.test(name.split(" ")[1])) return own.length < rules.length ? [] : [[name, rules]];
      // The rules of one port keep their order, and the jump to the node ports stays last.
      const portOf = (rule: string) => /"(\S+\/[^\s"]+)/.exec(rule)?.[1] ?? "";
      const last = own.splice(own.findIndex((rule) => portOf(rule) === "") >>> 0);
      return [[name, [...own.sort((a, b) => portOf(a).localeCompare(portOf(b))), ...last]]];
    }),
  );
}

/** Returns the lines of each chain, set and map of `nft list table`, with sorted elements. Affinity sets count as empty. */
export function nftRules(listing: string): Record<string, string[]> {
  const blocks = [...listing.matchAll(/^\t(\w+ \S+) \{\n(.*?)^\t\}/gms)].filter(
    ([, name]) => !SYSTEM.test(name),
  );
  return Object.fromEntries(
    blocks.map(([, name, body]) => {
      const [rules, elements = ""] = body.split("elements = {");
      const kept = name.includes("affinity-")
        ? []
        : elements.split(/[,}]/).filter((element) => !SYSTEM.test(element));
      const trimmed = (lines: string[]) => lines.map((line) => line.trim()).filter((line) => line !== "");
      return [name, [...trimmed(rules.split("\n")), ...trimmed(kept).sort()]];
    }),
  );
}

/** Returns the sorted lines of `ipvsadm -Sn` or `ipset save`, without hash seeds and the pod of the lab's name server. */
export const ipvsLines = (listing: string): string[] =>
  listing
    .replace(/ initval \w+/g, "")
    .split("\n")
    .filter((line) => !SYSTEM.test(line) && !line.includes(" 10.244.0.254,"))
    .sort();
