/**
 * apt(8), apk(8) and yum(8), so that the install steps of tutorials work. The supported programs exist on
 * every machine and container, so installing them does nothing. Another package is refused only if its installation
 * would change the network; the shell refuses its programs when they are used.
 */

import { WorkingFiles } from "../../host/fs/working-files.ts";
import { dockerdOf } from "../../swarm/dockerd/dockerd.ts";
import { NotModelledError } from "../../util/errors.ts";
import type { Tool, ToolContext } from "../command/tool.ts";

/** Packages whose programs are all available, by their Debian, Alpine and Red Hat names. */
const PRESENT: ReadonlySet<string> = new Set(
  (
    "apt-transport-https bash bind-tools bind-utils bind9-dnsutils bind9-host bridge-utils busybox-extras " +
    "ca-certificates conntrack conntrack-tools coreutils curl dnsmasq dnsutils ethtool findutils gawk grep haproxy " +
    "hping3 inetutils-ping iperf3 ipset iproute iproute2 iptables iptables-persistent iputils iputils-arping iputils-ping " +
    "iputils-tracepath ipvsadm jq keepalived lsof mawk net-tools netcat netcat-openbsd netcat-traditional netfilter-persistent nfacct nftables " +
    "ncat nmap-ncat procps procps-ng sed socat sudo tcpdump telnet traceroute ufw util-linux wget wireguard wireguard-tools"
  ).split(" "),
);
const DOCKER = /^(?:docker|docker\.io|docker-ce|docker-ce-cli|docker-engine|containerd|containerd\.io)$/;
/** Debian starts the daemon of a package. These serve HTTP at once. */
const WEB_SERVER = /^(?:apache2|caddy|lighttpd|nginx(?:-(?:core|extras|full|light))?|tomcat\d+)$/;
/** These add devices or firewall rules at once. */
const CHANGES_NETWORK =
  /^(?:fail2ban|firewalld|incus|libvirt-(?:bin|daemon-system)|lx[cd]|network-manager|tailscale)$/;
/** Common packages without a daemon. Any other might open a port. */
const ONLY_TOOLS =
  /^(?:lib.*|python.*|linux-.*|.*-(?:clients?|common|dev|plugin|tools|utils)|arping|build-essential|gcc|git|gnupg2?|htop|iperf|less|lsb-release|make|man|mtr|nano|nmap|screen|tmux|tree|tshark|unzip|vim)$/;
/** The options whose value is the next argument. */
const VALUED = /^(?:-[cotX]|--(?:option|repository|target-release|virtual))$/;

type Manager = "apk" | "apt" | "apt-get" | "dnf" | "yum";

interface PackageArgs {
  readonly verb: "update" | "install" | "upgrade";
  readonly packages: readonly string[];
  readonly isQuiet: boolean;
}

const DEBIAN_START = [
  "Reading package lists...",
  "Building dependency tree...",
  "Reading state information...",
];

/** Each manager's output when there is nothing to do. Sizes and versions are not modelled. */
const OUTPUT: Record<"apk" | "apt" | "yum", (args: PackageArgs) => readonly string[]> = {
  apk: () => ["OK: N/A"],
  apt: ({ verb, packages }) =>
    verb === "update"
      ? ["Reading package lists... Done"]
      : [
          ...DEBIAN_START.map((line) => `${line} Done`),
          ...(verb === "upgrade" ? ["Calculating upgrade... Done"] : []),
          ...packages.map((name) => `${name} is already the newest version (N/A).`),
          "0 upgraded, 0 newly installed, 0 to remove and 0 not upgraded.",
        ],
  yum: ({ packages }) => [
    ...packages.map((name) => `Package ${name} is already installed.`),
    "Dependencies resolved.",
    "Nothing to do.",
    "Complete!",
  ],
};

/** Normalizes a subcommand. Upgrades never find a newer version. */
function verbOf(name: Manager, verb: string): PackageArgs["verb"] {
  const isRedHat = name === "yum" || name === "dnf";
  // `yum update` upgrades packages rather than refreshing the index.
  if (/^(?:dist-|full-)?upgrade$/.test(verb) || (isRedHat && verb === "update")) return "upgrade";
  if (verb === "update" || (name !== "apk" && /^(?:makecache|(?:auto)?clean|autoremove)$/.test(verb)))
    return "update";
  if (verb === (name === "apk" ? "add" : "install")) return "install";
  throw new NotModelledError(`${name} ${verb}`.trimEnd());
}

function parse(name: Manager, argv: readonly string[]): PackageArgs {
  const [verb = "", ...packages] = argv.filter(
    (word, i) => !word.startsWith("-") && !VALUED.test(argv[i - 1] ?? ""),
  );
  return {
    verb: verbOf(name, verb),
    packages: packages.map((word) => word.replace(/[=<>~].*$/, "")),
    isQuiet: argv.some(
      (word) => /^-(?:qq+|q=2)$/.test(word) || (name === "apk" && /^(?:-q|--quiet)$/.test(word)),
    ),
  };
}

/** Throws unless the manager fits the system: Alpine has only apk, and no other system has it. */
function checkSystem(name: Manager, { files }: ToolContext): void {
  const isAlpine = files instanceof WorkingFiles && files.hasDirectory("/etc/apk");
  if (isAlpine !== (name === "apk"))
    throw new NotModelledError(
      `${name} ${isAlpine ? "on Alpine, which has apk" : "on a system that is not Alpine"}`,
    );
}

/** Handles a package that the lab does not have. Throws NotModelledError if the lab would differ without it. */
function skipPackage(name: string, manager: Manager, { machine, ns, files }: ToolContext): void {
  const what = `the package ${name}`;
  if (DOCKER.test(name)) {
    if (ns === machine.hostNs && dockerdOf(machine) !== null) return;
    throw new NotModelledError(what, "give the machine the key `docker: true`");
  }
  const startsDaemons = manager.startsWith("apt") && files.fileSystem === machine.files;
  if (startsDaemons && WEB_SERVER.test(name))
    throw new NotModelledError(what, "start `whoami 80 &` in place of its default site, or `nginx -c FILE`");
  if (startsDaemons && CHANGES_NETWORK.test(name)) throw new NotModelledError(what);
  const mayListen = startsDaemons && !ONLY_TOOLS.test(name);
  machine.kernel.noteNotModelled(what, "nothing is installed or started", mayListen ? "listens" : "none");
}

function managerTool(name: Manager): Tool<PackageArgs, string> {
  const format = name.startsWith("apt") ? OUTPUT.apt : name === "apk" ? OUTPUT.apk : OUTPUT.yum;
  return {
    name,
    parse: (argv) => parse(name, argv),
    run(args, context) {
      checkSystem(name, context);
      if (args.verb !== "update")
        for (const one of args.packages) if (!PRESENT.has(one)) skipPackage(one, name, context);
      return args.isQuiet ? "" : `${format(args).join("\n")}\n`;
    },
  };
}

export const PACKAGE_MANAGERS = [
  ...(["apk", "apt", "apt-get", "dnf", "yum"] as const).map(managerTool),
  // A repository installs nothing, so all that remains of this command is its `apt update`.
  { ...managerTool("apt"), name: "add-apt-repository", parse: () => parse("apt", ["update"]) },
];
