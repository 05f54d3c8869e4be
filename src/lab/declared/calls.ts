/** Extracts the calls that a container's variables, command and proxy configuration declare. */

import type { MainOptions } from "../../host/container/main-program.ts";
import type { ResolverConfig } from "../../host/dns/resolver.ts";
import type { Files } from "../../host/fs/file-system.ts";
import { type ProxyName, proxyIn } from "../../host/images/image-spec.ts";
import { callsIn, callText, expanded } from "../../host/images/start-script.ts";
import type { Process } from "../../host/process.ts";
import { groupBy } from "../../util/group-by.ts";
import { type Endpoint, endpointOf, portOf, settingEndpoints, urlEndpoints, wordsOf } from "./settings.ts";
import { upstreamsOf } from "./upstreams.ts";

/** What a container is given. `$NAME` stands for a value that is not known. */
export interface ContainerSettings {
  readonly env: ReadonlyMap<string, string>;
  readonly argv: readonly string[];
  /** The modelled proxy that it runs, and its files by their paths in the container. */
  readonly proxy?: ProxyName | undefined;
  readonly files?: ReadonlyMap<string, string>;
}

/** A container of a task or pod, with the settings that can declare calls. */
export interface TaskContainer extends Pick<ContainerSettings, "env" | "argv"> {
  /** The name of its service or workload. */
  readonly workload: string;
  readonly main: Process | null;
  readonly options: MainOptions;
  files(): Files;
  resolver(): ResolverConfig;
}

export interface DeclaredCall extends Endpoint {
  readonly source: "variable" | "command" | "proxy";
  /** The name of the variable or option, `the command`, or the name of a file. */
  readonly origin: string;
}

/** Longer values are certificates and documents. */
const MAX_VALUE_LENGTH = 8192;
const OPTION =
  /(?<!\S)(?:(?<name>-{0,2}[a-z][\w.-]*)=|(?<flag>--?[a-z][\w.-]{2,}) +(?!-))(?<value>"[^"]*"|'[^']*'|\S+)/gi;
/** The text that a script prints, writes into files, or ignores. */
const UNCALLED_TEXT =
  /\b(?:echo|printf|sed) (?:"[^"]*"|'[^']*'|[^;&|\n])*|(?<!\S)#.*|<<-? ?["']?(\w+)[\s\S]*?\n\s*\1\b/g;
/** Other programs may only store the URL that they get. */
const CLIENT = /\b(?:curl|wget|wait[-_]?for\S*|psql|mongo\w*|redis-cli|mc|celery)\s/;

function settingCalls(
  pairs: readonly (readonly [string, string])[],
  source: DeclaredCall["source"],
): DeclaredCall[] {
  const plain = pairs
    .filter(([, value]) => value.length <= MAX_VALUE_LENGTH)
    .map(([name, value]) => [name, value.trim().replace(/^(["'])(.*)\1$/s, "$2")] as const);
  const settings = new Map(plain.map(([name, value]) => [wordsOf(name), value]));
  return plain.flatMap(([origin, value]) =>
    // A variable such as JAVA_OPTS holds options.
    source === "variable" && value.startsWith("-")
      ? optionCalls(value).map((call) => ({ ...call, source, origin }))
      : settingEndpoints(origin, value, settings).map((one) => ({ ...one, source, origin })),
  );
}

function optionCalls(line: string): DeclaredCall[] {
  const options = [...line.matchAll(OPTION)].map(({ groups }) => {
    const { name, flag, value } = groups!;
    return [(name ?? flag).replace(/^-D/, ""), value.replace(/;$/, "")] as const;
  });
  return settingCalls(options, "command");
}

function commandCalls({ argv, env }: ContainerSettings): DeclaredCall[] {
  const line = expanded(argv.join(" "), env).slice(0, MAX_VALUE_LENGTH).replace(UNCALLED_TEXT, "");
  const operands = line.replace(OPTION, "");
  const isConditional = /\|\| *(?!exit [1-9])\S|\b(?:if|case) /.test(line);
  const ofClients = callsIn(line.replace(/\S*:\/\/\S*/g, ""), env).flatMap(({ host, port }) =>
    endpointOf(host, portOf(String(port))),
  );
  const ofUrls = urlEndpoints(operands).map((one) => ({ ...one, isOptional: !CLIENT.test(line) }));
  const ofRelays = [...operands.matchAll(/\btcp4?(?:-connect)?:([\w.-]+:\d+)/gi)].flatMap(([, to]) =>
    endpointOf(to),
  );
  const ofReplicas = [...line.matchAll(/--(?:replica|slave)of +(\S+) +(\d+)/g)].flatMap(([, host, port]) =>
    endpointOf(host, portOf(port)),
  );
  return [
    ...optionCalls(line),
    ...[...ofClients, ...ofUrls, ...ofRelays, ...ofReplicas].map(
      (one): DeclaredCall => ({ ...one, source: "command", origin: "the command" }),
    ),
  ].map((call) => ({ ...call, isOptional: call.isOptional || isConditional }));
}

/** Returns the calls, including those of loopback. A server can appear in several. */
export function declaredCalls(settings: ContainerSettings): DeclaredCall[] {
  const { env, proxy, files = new Map<string, string>() } = settings;
  const upstreams = proxy === undefined ? [] : upstreamsOf(proxy, files, env);
  return [
    ...upstreams.map(
      (one): DeclaredCall => ({ ...one, source: "proxy", origin: one.origin.replace(/.*\/|:\d+$/g, "") }),
    ),
    // A proxy follows only its configuration. Its other variables are usually for the pages that it serves.
    ...settingCalls([...env], "variable").map((call) => ({
      ...call,
      isOptional: call.isOptional || proxy !== undefined,
    })),
    ...commandCalls(settings),
  ];
}

export function containerCalls({ env, argv, options, files }: TaskContainer): DeclaredCall[] {
  const proxy = proxyIn(options.spec);
  if (proxy === undefined) return declaredCalls({ env, argv });
  const all = files();
  const paths = [...all.keys()].filter((path) => /\/etc\/./.test(path));
  return declaredCalls({
    env,
    argv,
    proxy,
    files: new Map(paths.map((path) => [path, all.get(path) ?? ""])),
  });
}

/** Keeps one call of each server by each workload, a required one if there is any. */
export const distinctCalls = <T extends Omit<Endpoint, "isPortGuessed"> & { readonly from: string }>(
  calls: readonly T[],
): T[] =>
  groupBy(calls, (one) => `${one.from} ${callText(one)} ${one.protocol}`).map(
    (same) => same.find(({ isOptional }) => !isOptional) ?? same[0],
  );
