/** The files of a sandbox: those of the emulated machine or container, and stand-ins for what a package would install. */
import { posix } from "node:path";
import { pem } from "../../host/tls/certificate.ts";
import { keyText } from "../../host/tls/given-root.ts";
import { hostnameIn, type ToolContext } from "../../userland/command/tool.ts";
import { errorPage } from "../../userland/servers/haproxy/error-pages.ts";
import { PACKAGED } from "../../userland/servers/nginx/files.ts";
import type { FileTree } from "./sandbox.ts";

const HOME = "/root";
const NOT_COPIED = /^\/(?:(?:proc|sys|dev|var\/lib\/docker)\/|var\/log\/.*[^/]$|etc\/(?:passwd|group)$)/;
const HOME_PATH = /[\s"'(](\/root\/[\w./*-]+)/g;
/** An argument that starts with the home directory, or that follows a keyword which takes a file. */
const FILE_ARGUMENT =
  /(?:[\s"'(](?=\/root\/)|(?:include|crt|crt-list|-f|file|filename|errorfile \d+|certificate|_key):?[ \t]+["']?)([\w./*-]+)/gi;
const DIRECTORIES =
  `${HOME} /tmp /run/haproxy /var/run/haproxy /var/empty /var/lib/haproxy /var/lib/nginx /var/cache/nginx
  /var/log/nginx /usr/share/nginx`.split(/\s+/);
const ACCOUNTS = ["root", "nobody", "nogroup", "haproxy", "nginx", "www-data", "www", "daemon"];
const ERROR_STATUSES = [400, 403, 408, 500, 502, 503, 504] as const;
const MIME_TYPES = "types { text/html html htm; text/css css; text/plain txt; application/json json; }\n";

const PACKAGE_FILES: FileTree = new Map([
  ...DIRECTORIES.map((directory) => [`${directory}/`, ""] as const),
  ...Object.entries(PACKAGED),
  ...["/etc", "/usr/local/etc"].flatMap((prefix) =>
    ERROR_STATUSES.map((status) => [`${prefix}/haproxy/errors/${status}.http`, errorPage(status)] as const),
  ),
  ["/etc/nginx/mime.types", MIME_TYPES],
]);

export const workingDirectory = ({ env }: ToolContext): string => env?.get("PWD") ?? HOME;

/** Returns the paths below the home directory that a file's path, a directory or a pattern with `*` stands for. */
function homePaths(path: string, { files }: ToolContext): string[] {
  if (!path.startsWith(`${HOME}/`)) return [];
  const [prefix, ...rest] = posix.basename(path).split("*");
  const isPattern = rest.length > 0;
  if (!isPattern && files.get(path) !== undefined) return [path];
  const directory = isPattern ? posix.dirname(path) : path;
  return files.fileSystem
    .unlisted(`${directory}/`.slice(HOME.length + 1))
    .filter((name) => name !== "" && !name.endsWith("/"))
    .filter((name) => !isPattern || (name.startsWith(prefix) && name.endsWith(rest.at(-1)!)))
    .map((name) => posix.join(directory, name));
}

/**
 * Returns the files next to the lab file that the arguments or the configuration name. The machine does not list them, and
 * their directory can be too large to copy.
 */
function namedFiles(context: ToolContext, args: readonly string[], listed: FileTree): FileTree {
  const cwd = workingDirectory(context);
  const found = new Map<string, string>();
  const words = [...args.map((arg) => arg.replace(/^-.*?=/, "")), ...wordsIn(listed, HOME_PATH)];
  const pending = new Set(words.map((word) => posix.resolve(cwd, word)));
  for (const name of pending)
    for (const path of homePaths(name, context)) {
      const text = context.files.get(path);
      if (text === undefined || found.has(path)) continue;
      found.set(path, text);
      // HAProxy resolves a path from the working directory, and nginx from that of its configuration.
      for (const word of wordsIn(new Map([[path, text]]), FILE_ARGUMENT))
        for (const base of [cwd, posix.dirname(path)]) pending.add(posix.resolve(base, word));
    }
  return found;
}

export function labFiles(context: ToolContext, args: readonly string[]): FileTree {
  const { files } = context;
  const tree = new Map([[`${workingDirectory(context)}/`, ""]]);
  const generated = ["/etc/hosts", "/etc/resolv.conf", "/etc/ssl/certs/ca-certificates.crt"];
  for (const name of [...files.keys(), ...generated]) {
    const path = name.startsWith("/") ? name : posix.join(HOME, name);
    if (!NOT_COPIED.test(path)) tree.set(path, files.get(name) ?? "");
  }
  return new Map([...tree, ...namedFiles(context, args, tree)]);
}

/**
 * Returns the words that a pattern captures outside comments. The models' parsers would reject the very files that need a
 * real program. A word too many costs an unused file, and the program itself reports one that is missed.
 */
export function wordsIn(files: FileTree, pattern: RegExp): string[] {
  const matches = [...files.values()].flatMap((text) => [...text.replace(/#.*/g, "").matchAll(pattern)]);
  return [...new Set(matches.flatMap(([, words]) => words.trim().split(/\s+/)))];
}

/** Issues a certificate of the lab's CA for each one that is missing, as the models do. */
function certificates(files: FileTree, context: ToolContext): [string, string][] {
  const { pki, kernel } = context.machine;
  const exists = (path: string): boolean =>
    Boolean(files.get(path)) ||
    [...files].some(([name, text]) => text && name.startsWith(posix.join(path, "/")));
  const paths = wordsIn(files, /\b(?:crt|ssl_certificate|ssl_certificate_key)[ \t]+"?(\/[^\s;"$]+)/g);
  const missing = paths.filter((path) => !exists(path));
  if (missing.length === 0) return [];
  const hosts = wordsIn(files, /\b(?:server_name|hdr\(host\) -i) ([^;}\n]+)/g);
  const names = [hostnameIn(context), ...hosts.filter((name) => /^[a-z\d*][\w.-]*$/i.test(name))];
  const { certificate, intermediates, key } = pki.issue(names);
  const text = [...[certificate, ...intermediates].map((one) => pem("CERTIFICATE", one)), keyText(key)].join(
    "",
  );
  return missing.map((path) => {
    kernel.noteNotModelled(
      `the missing certificate ${path}`,
      `the lab's CA issues one for ${names.join(", ")}`,
      "none",
    );
    return [path.endsWith("/") ? `${path}lab.pem` : path, text];
  });
}

/** Returns a function that reads the current files of a program's sandbox. `own` are those of its command line. */
export function sandboxFiles(
  context: ToolContext,
  args: readonly string[],
  own: FileTree,
  edit = (text: string): string => text,
): () => FileTree {
  const initial = labFiles(context, args);
  const accounts = [...ACCOUNTS, ...wordsIn(initial, /\b(?:user|group)[ \t]+([\w \t-]+)/g)];
  const added = new Map([
    ...own,
    ["/etc/passwd", accounts.map((name) => `${name}:x:0:0::/:\n`).join("")],
    ["/etc/group", accounts.map((name) => `${name}:x:0:\n`).join("")],
  ]);
  const issued = certificates(initial, context);
  return () => {
    const current = labFiles(context, args);
    return new Map([
      ...[...PACKAGE_FILES, ...current].map(([path, text]) => [path, edit(text)] as const),
      ...added,
      ...issued.filter(([path]) => !current.get(path)),
    ]);
  };
}
