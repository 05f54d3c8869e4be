/**
 * nginx's access log, in its configured format, and its error log (ngx_http_log_module.c, core/ngx_log.c).
 */

import { formatDateTime, wallTimeAt } from "../../../engine/sim/wall-clock.ts";
import { fromByteString } from "../../../host/ascii.ts";
import { WorkingFiles } from "../../../host/fs/working-files.ts";
import { ERRNO_NUMBER, PathError, strerror } from "../../../util/errors.ts";
import { unlessThrown } from "../../../util/unless-thrown.ts";
import type { ToolContext } from "../../command/tool.ts";
import type { Exchange } from "./exchange.ts";
import type { Log } from "./proxy-pass.ts";
import { nearest, type Scope } from "./scope.ts";
import { type Directive, emerg } from "./syntax.ts";
import { expandVariables } from "./variables.ts";

const COMBINED =
  '$remote_addr - $remote_user [$time_local] "$request" $status $body_bytes_sent "$http_referer" "$http_user_agent"';
const ACCESS = "/var/log/nginx/access.log";
const ERRORS = "/var/log/nginx/error.log";

/** Escaping of variable values for each `escape=` mode of log_format. */
const ESCAPES: Record<string, (value: string) => string> = {
  default: (value) =>
    value.replace(/["\\\x00-\x1f\x7f-\xff]/g, (c) => {
      return `\\x${c.charCodeAt(0).toString(16).toUpperCase().padStart(2, "0")}`;
    }) || "-",
  json: (value) => JSON.stringify(value).slice(1, -1),
  none: (value) => value,
};

/** The logs that are no files, or are opened for each request, or are in the package's own directory. */
const NOT_OPENED = /^(?:off$|stderr$|syslog:|memory:|\/dev\/|\/proc\/|\/var\/log\/nginx\/[^/]+$)|\$/;

/** Throws nginx's error for a log file or a PID file that it cannot create when it starts. */
export function checkLogFiles(directives: readonly Directive[], context: ToolContext): void {
  const { files, machine } = context;
  for (const { name, args, block } of directives) {
    if (block !== null) checkLogFiles(block, context);
    // An image may have directories that the lab does not know of, and most runs write no error.
    const isHost = files.fileSystem === machine.files;
    const isChecked =
      name === "access_log" ||
      (isHost && (name === "error_log" || (name === "pid" && machine.hasLostDirectory(`${args[0]}/..`))));
    try {
      if (isChecked && files instanceof WorkingFiles && !NOT_OPENED.test(args[0])) files.checkParent(args[0]);
    } catch (error) {
      if (!(error instanceof PathError)) throw error;
      throw emerg(`open() "${args[0]}" failed (${ERRNO_NUMBER[error.code]}: ${strerror(error.code)})`, "");
    }
  }
}

export class Logs {
  private readonly context: ToolContext;
  /** In the foreground, the default log files go to stdout and stderr, as in the official images. */
  private readonly isForeground: boolean;
  private connections = 0;
  /** Path of the error log. */
  errorFile = ERRORS;

  constructor(context: ToolContext, isForeground: boolean) {
    this.context = context;
    this.isForeground = isForeground;
  }

  private write(file: string, text: string): void {
    const { files, print, printError = print } = this.context;
    if (file === "off") return;
    if (this.isForeground && file === ACCESS) print(text);
    else if (file === "stderr" || (this.isForeground && file === ERRORS)) printError(text);
    // A log that fails after the start costs no request.
    else unlessThrown(PathError, () => files.set(file, (files.get(file) ?? "") + text));
  }

  readonly error: Log = (level, text) => {
    const time = formatDateTime(wallTimeAt(this.context.machine.kernel.sim.now)).replaceAll("-", "/");
    const { pid } = this.context.process;
    this.write(this.errorFile, `${time} [${level}] ${pid}#${pid}: *${++this.connections} ${text}\n`);
  };

  access(exchange: Exchange, http: Scope): void {
    const rules = nearest(exchange.scope, "access_log");
    const logs = rules.length === 0 ? [[ACCESS]] : rules.map(({ args }) => args);
    for (const [file, name = "combined"] of logs) {
      if (file === "off") continue;
      const format = http.directives.find((one) => one.name === "log_format" && one.args[0] === name);
      const parts = format?.args.slice(1) ?? [COMBINED];
      const named = /^escape=(.*)$/.exec(parts[0])?.[1];
      const text = (named === undefined ? parts : parts.slice(1)).join("");
      const line = expandVariables(text, exchange, ESCAPES[named ?? "default"]);
      this.write(expandVariables(file, exchange), `${fromByteString(line)}\n`);
    }
  }
}
