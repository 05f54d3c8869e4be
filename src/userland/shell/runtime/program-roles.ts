/** Classifies a program by its arguments, so that a verdict knows whether its failure matters. */

/**
 * - `client` sends requests, and `query` reads state or text. Labs run both to show that something is blocked or absent.
 * - `removal` deletes or stops something.
 * - `change` is everything else, including servers and unknown programs.
 */
export type Role = "client" | "query" | "removal" | "change";

/** A program's name without its directory, and its arguments. */
export interface Invocation {
  readonly name: string;
  readonly args: readonly string[];
  /** A wrapper runs it, possibly in another namespace. */
  readonly isWrapped?: true;
}

export const invocationOf = ([path, ...args]: readonly string[]): Invocation => ({
  name: path.slice(path.lastIndexOf("/") + 1),
  args,
});

type Classifier = (args: readonly string[]) => Role;

const wordsOf = (text: string): string[] => text.trim().split(/\s+/);

/** Reports whether a group of short options, such as `-lk`, has `letter`. */
export const hasFlag = (args: readonly string[], letter: string): boolean =>
  args.some((arg) => /^-[46]?[a-zA-Z]*[46]?/.exec(arg)?.[0].includes(letter));

/** The first argument that is a listed verb decides. `change` lists the verbs whose operands could be taken for one. */
function byVerb(verbs: Partial<Record<Role, string>>): Classifier {
  const roles = new Map(
    Object.entries(verbs).flatMap(([role, words]) => wordsOf(words).map((word) => [word, role as Role])),
  );
  return (args) => args.map((arg) => roles.get(arg)).find((role) => role !== undefined) ?? "change";
}

const iptablesVerb = byVerb({
  query: "-C -L -S --check --list --list-rules",
  removal: "-D -F -X --delete --flush --delete-chain",
  change: "-A -I -R --append --insert --replace",
});
const iptables: Classifier = (args) =>
  iptablesVerb(args.map((arg) => arg.replace(/^-[nvx]*([LS])[nvx]*$/, "-$1")));
const nftVerb = byVerb({ query: "list get", removal: "delete flush", change: "add create insert replace" });

/** One nft command line is a transaction, so a failed removal also undoes the statements beside it. */
function nft(args: readonly string[]): Role {
  const statements = args
    .join(" ")
    .split(/[;\n]/)
    .filter((statement) => statement.trim() !== "");
  return statements.length === 1 ? nftVerb(wordsOf(statements[0])) : "change";
}

const CLASSIFIERS: readonly (readonly [names: string, Classifier])[] = [
  ["curl wget ping ping6 arping hping3 dig nslookup host telnet", () => "client"],
  ["traceroute traceroute6 tracepath", () => "client"],
  ["nc ncat netcat", (args) => (hasFlag(args, "l") || args.includes("--listen") ? "change" : "client")],
  ["socat", (args) => (args.some((arg) => /^\w+-(?:l|recv)/i.test(arg)) ? "change" : "client")],
  ["iperf3", (args) => (hasFlag(args, "c") || args.includes("--client") ? "client" : "change")],
  ["getent tcpdump ss netstat lsof nstat conntrack dmesg journalctl ps pgrep pidof", () => "query"],
  ["which type command ls stat id iptables-save ip6tables-save", () => "query"],
  ["grep egrep fgrep head tail wc sort uniq cut tr awk jq diff cmp cat seq expr date", () => "query"],
  ["echo printf sleep test [ true false : read wait", () => "query"],
  ["rm rmdir kill pkill killall umount", () => "removal"],
  ["iptables ip6tables iptables-legacy ip6tables-legacy iptables-nft ip6tables-nft", iptables],
  ["nft", nft],
  ["ipset", byVerb({ query: "test list", removal: "del destroy flush -D -X -F", change: "add create" })],
  [
    "ipvsadm",
    byVerb({ query: "-L -Ln -l -ln", removal: "-C -D -d --clear --delete-service --delete-server" }),
  ],
  [
    "ip tc bridge wg route",
    byVerb({ query: "show get list", removal: "del delete flush", change: "add set change replace" }),
  ],
  ["arp", byVerb({ removal: "-d" })],
  ["brctl", byVerb({ query: "show", removal: "delbr delif" })],
  ["wg-quick", byVerb({ removal: "down" })],
  ["ufw", byVerb({ query: "status", removal: "delete" })],
  ["systemctl service", byVerb({ query: "status is-active is-enabled is-failed", removal: "stop disable" })],
  [
    "docker kubectl",
    byVerb({
      query: "ls list ps inspect info logs get describe",
      removal: "rm remove rmi stop kill leave disconnect down delete",
      change: "run exec create update deploy start restart connect apply expose scale",
    }),
  ],
];

const BY_NAME: ReadonlyMap<string, Classifier> = new Map(
  CLASSIFIERS.flatMap(([names, classify]) => wordsOf(names).map((name) => [name, classify])),
);

export const roleOf = ({ name, args }: Invocation): Role => BY_NAME.get(name)?.(args) ?? "change";
