/** Follows the instructions of a Dockerfile that give a proxy its configuration. */
import { basename, dirname, join, posix } from "node:path";
import { substituted, TEMPLATE } from "../../userland/servers/nginx/files.ts";
import { fnmatch } from "../../util/fnmatch.ts";
import type { BuildStep, Stage } from "./dockerfile.ts";
import type { Project } from "./project.ts";

const CONFIG_PATH = /^(?:\/usr\/local)?\/etc\/(?:nginx|haproxy|traefik)(?:\/|$)/;
/** A proxy starts without these, or the lab has a substitute. */
const NOT_CONFIG =
  /\.(?:pem|crt|cer|key|html?|js|css|png|ico|md)$|passwd|\/(?:html|ssl|certs?)(?:\/|$)|Dockerfile/;
/** These change the content of no file, unless their output is redirected. */
const INERT =
  /^(?:chown|chmod|chgrp|mkdir|touch|ls|cat|echo|printf|test|\[|dos2unix|setcap|openssl|htpasswd|nginx|haproxy|traefik)$/;
/** These change the configuration only if their arguments name it. */
const PLAIN =
  /^(?:apk|apt|apt-get|add(?:user|group)|(?:user|group)(?:add|mod)|rm|unlink|cp|mv|ln|sed|find|envsubst|curl|wget|cd|set|export|sleep|true|tee|grep|update-ca-certificates)$/;
/** The words before a program. */
const LAUNCHER = /^(?:(?:\S*\/)?(?:(?:ba|a)?sh(?: -\w+)*|\w+=\S*) +["']?)*/;
const NAMES_CONFIG = /\/etc\/(?:nginx|haproxy|traefik)(?!\/(?:html|ssl|certs))|\.(?:conf|cfg)\b/;
/** The program, its source and its target. */
const TRANSFERS = [/^(envsubst)\b[^<]*< *([^\s>]+) *> *(\S+)/, /^(cp|mv|ln)(?: -\w+)* (\S+) (\S+)$/];
const MAX_DEPTH = 3;

const isConfig = (path: string): boolean => CONFIG_PATH.test(path) && !NOT_CONFIG.test(path);

/** The files of an image that is based on a proxy. */
export class ProxyFiles {
  /** The configuration by path, starting with that of the base image. */
  readonly config: Map<string, string>;
  /** The file of the project from which each path of the configuration was copied. */
  readonly sources = new Map<string, string>();
  /** Why the real configuration may be another. Each is a clause about the Dockerfile. */
  readonly obstacles: string[] = [];
  /** The path in the project of each other copied file. */
  private readonly others = new Map<string, string>();
  /** The texts of the scripts that have run, because one can call itself. */
  private readonly entered = new Set<string>();
  private readonly project: Project;
  private readonly context: string;

  constructor(project: Project, context: string, { steps }: Stage, base: ReadonlyMap<string, string>) {
    this.project = project;
    this.context = context;
    this.config = new Map([...base].filter(([path]) => isConfig(path) && !path.endsWith("/")));
    for (const step of steps)
      if (step.kind === "COPY") this.copy(step);
      else if (!this.follows(step.script, step.directory))
        this.obstacles.push(`its RUN in line ${step.line} may change the configuration`);
  }

  /** The paths of the configuration and of all copied files. */
  get paths(): string[] {
    return [...this.config.keys(), ...this.others.keys()];
  }

  /** Applies what the image's own start does to the files. `argv` is its entrypoint and command. */
  start(argv: readonly string[], directory: string): void {
    const hooks = [...this.others.keys()].filter((path) => path.startsWith("/docker-entrypoint.")).sort();
    for (const script of [...hooks, argv.join(" ")]) this.follows(script, directory, true);
  }

  /** Replaces nginx's templates with their results, as the official entrypoint does. */
  expandTemplates(env: ReadonlyMap<string, string>): void {
    for (const [path, text] of [...this.config].filter(([one]) => TEMPLATE.test(one)))
      this.config.set(path.replace(TEMPLATE, "/etc/nginx/conf.d/$1"), substituted(text, env));
    for (const path of this.config.keys()) if (TEMPLATE.test(path)) this.config.delete(path);
  }

  private copy({ sources, target, directory, isFromContext, line }: BuildStep & { kind: "COPY" }): void {
    const { project } = this;
    const to = posix.resolve(directory, target);
    const isInto =
      /(?:\/|^\.)$/.test(target) ||
      /^(?:\/usr\/local)?\/etc\/\w+(?:\/conf\.d)?$|\/bin$|entrypoint\.d$/.test(to);
    for (const source of sources) {
      const pattern = join(this.context, source);
      const matches = project.isDirectory(pattern)
        ? [pattern]
        : project.list(dirname(pattern)).filter((path) => fnmatch(basename(pattern), basename(path)));
      const found = isFromContext ? matches : [];
      const pathOf = (file: string): string =>
        isInto && !project.isDirectory(file) ? posix.join(to, basename(file)) : to;
      for (const file of found) this.add(file, pathOf(file), MAX_DEPTH);
      if (
        target.includes("$")
          ? /conf|cfg/i.test(source + target)
          : found.length === 0 && (isConfig(pathOf(pattern)) || /entrypoint/.test(to))
      )
        this.obstacles.push(`line ${line} copies a configuration that is not a file of the project`);
    }
  }

  private add(file: string, path: string, depth: number): void {
    if (this.project.isDirectory(file)) {
      const levels = /^\/(?:etc|usr(?:\/local)?)?$/.test(path) ? depth : depth - 1;
      for (const inner of depth > 0 ? this.project.list(file) : [])
        this.add(inner, posix.join(path, basename(inner)), levels);
    } else if (!isConfig(path)) this.others.set(path, file);
    else {
      const text = this.project.read(file);
      if (text === null) this.obstacles.push(`${path} is not a file of the project`);
      else {
        this.config.set(path, text);
        this.sources.set(path, file);
      }
    }
  }

  /** Follows a command that gives a copied file another path, with or without its variables filled in. */
  private transfer(statement: string, directory: string, isAtStart: boolean): void {
    const [, program, source, target] = TRANSFERS.map((one) => one.exec(statement)).find(Boolean) ?? [];
    if (program === undefined) return;
    const [from, to] = [source, target].map((path) => posix.resolve(directory, path));
    const file = this.sources.get(from) ?? this.others.get(from);
    if (file === undefined) return;
    // The lab's entrypoint would expand a template a second time, into conf.d.
    if (program === "mv" || (isAtStart && TEMPLATE.test(from))) this.config.delete(from);
    this.add(
      file,
      /(?:\/|\/conf\.d|\/sites-\w+)$/.test(target) ? posix.join(to, posix.basename(from)) : to,
      0,
    );
  }

  private textAt(path: string): string | null {
    const file = this.others.get(path);
    return this.config.get(path) ?? (file === undefined ? null : this.project.read(file));
  }

  /** Applies a script. Returns false if it may change the configuration in another way. */
  private follows(script: string, directory: string, isAtStart = false): boolean {
    const inner = script
      .replace(/^\s*#.*|\\\r?\n/gm, "")
      .replace(/\bcat +(\S+) *\| *envsubst\b[^>\n]*/g, "envsubst < $1 ")
      .trim()
      .replace(LAUNCHER, "");
    const statements = inner.match(/(?:"[^"]*"|'[^']*'|>&|[^;&|\n])+/g) ?? [];
    return statements
      .map((one) => this.followsStatement(one.trim().replace(LAUNCHER, ""), directory, isAtStart))
      .every(Boolean);
  }

  private followsStatement(statement: string, directory: string, isAtStart: boolean): boolean {
    if (statement === "") return true;
    const [first, ...args] = statement.replace(/["']/g, "").split(/\s+/);
    const program = posix.basename(first);
    const at = (path: string): string => posix.resolve(directory, path);
    const isInert = INERT.test(program) && !statement.includes(">");
    this.transfer([program, ...args].join(" "), directory, isAtStart);
    const own = this.textAt(at(first)) ?? this.textAt(`/usr/local/bin/${first}`);
    if (own !== null && !this.entered.has(own)) {
      this.entered.add(own);
      this.follows(own, directory, isAtStart);
    }
    if (`${directory} ${statement}`.includes("/docker-entrypoint.")) return isInert && program !== "chmod";
    if (/^(?:rm|unlink)$/.test(program) && !/[${]/.test(statement)) {
      for (const path of this.config.keys())
        if (args.some((arg) => fnmatch(at(arg), path) || path.startsWith(`${at(arg)}/`)))
          this.config.delete(path);
      return true;
    }
    if (own !== null) return !NAMES_CONFIG.test(own.replace(/^\s*#.*/gm, "")) && !CONFIG_PATH.test(directory);
    if (isInert) return true;
    const mayNameConfig =
      NAMES_CONFIG.test(statement) || CONFIG_PATH.test(directory) || /\$\S*$|\/etc\/?(?: |$)/.test(statement);
    return (INERT.test(program) || PLAIN.test(program)) && !mayNameConfig;
  }
}
