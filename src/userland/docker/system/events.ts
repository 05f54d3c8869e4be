/** docker events (cli/command/system/events.go, daemon/events/filter.go): streams the events of dockerd. */

import { SEC } from "../../../engine/sim/sim.ts";
import { EPOCH_SECONDS } from "../../../engine/sim/wall-clock.ts";
import type { Coroutine } from "../../../host/process.ts";
import type { DaemonEvent } from "../../../swarm/dockerd/events.ts";
import { UsageError } from "../../../util/errors.ts";
import type { ToolOutput } from "../../command/tool.ts";
import { type DockerCommand, ok } from "../command.ts";
import { logSelection } from "../container/logs.ts";
import { STREAM_EOF } from "../disconnect.ts";
import { renderTemplate } from "../go-template.ts";
import { type FilterTable, filterOf, hasLabel } from "../opts/filters.ts";
import { rfc3339Fixed } from "../time.ts";

/** An event as templates see it. Its JSON uses different field names (api/types/events). */
class Message {
  readonly Status: string;
  readonly ID: string;
  readonly From: string;
  readonly Type: string;
  readonly Action: string;
  readonly Actor: { readonly ID: string; readonly Attributes: ReadonlyMap<string, string> };
  readonly Scope: string;
  readonly Time: number;
  readonly TimeNano: number;

  constructor({ type, action, id, attributes, scope, atNs }: DaemonEvent) {
    const isOld = type === "container" || type === "image";
    this.Status = isOld ? action : "";
    this.ID = isOld ? id : "";
    this.From = type === "container" ? (attributes.get("image") ?? "") : "";
    this.Type = type;
    this.Action = action;
    this.Actor = { ID: id, Attributes: attributes };
    this.Scope = scope;
    this.Time = EPOCH_SECONDS + Math.floor(atNs / SEC);
    this.TimeNano = this.Time * SEC + (atNs % SEC);
  }

  toJSON(): Record<string, unknown> {
    const { Status: status, ID: id, From: from, Type, Action, Actor, Scope, Time, TimeNano } = this;
    return {
      ...(status === "" ? {} : { status, id }),
      ...(from === "" ? {} : { from }),
      Type,
      Action,
      Actor,
      scope: Scope,
      time: Time,
      timeNano: TimeNano,
    };
  }
}

function plainText({ atNs, type, action, id, attributes }: DaemonEvent): string {
  const pairs = [...attributes].map((pair) => pair.join("=")).join(", ");
  return `${rfc3339Fixed(atNs)} ${type} ${action} ${id}${pairs === "" ? "" : ` (${pairs})`}`;
}

/** Reports whether `value` is a prefix of the actor's name or ID. */
const matchesActor = ({ id, attributes }: DaemonEvent, value: string): boolean =>
  id.startsWith(value) || (attributes.get("name") ?? "").startsWith(value);

const withoutTag = (image: string): string => image.replace(/:[^:/]*$/, "");

const FILTERS: FilterTable<DaemonEvent> = {
  type: ({ type }, value) => type === value,
  event: ({ action }, value) => action === value || action.startsWith(`${value}:`),
  scope: ({ scope }, value) => scope === value,
  label: ({ attributes }, value) => hasLabel(attributes, value),
  image: ({ attributes, id }, value) => withoutTag(attributes.get("image") ?? id) === withoutTag(value),
  daemon: () => false,
  plugin: () => false,
  ...Object.fromEntries(
    ["container", "network", "volume", "service", "node", "secret", "config"].map((kind) => [
      kind,
      matchesActor,
    ]),
  ),
};

const EMPTY_EVENT: DaemonEvent = {
  type: "container",
  action: "",
  id: "",
  attributes: new Map(),
  scope: "local",
  atNs: 0,
};

/** Validates the template on an empty event, as the client does. */
function checkEventTemplate(format: string): void {
  try {
    if (format !== "") renderTemplate(format, new Message(EMPTY_EVENT));
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    const reason = error.message.replace("template parsing error", "Error parsing format");
    throw new UsageError(reason.replace(/ in type struct$/m, " in type *events.Message"), 64);
  }
}

export const events: DockerCommand = {
  usage: "[OPTIONS]",
  short: "Stream the events of dockerd",
  flags: ["filter,f=", "format=", "since=", "until="],
  onDisconnect: () => STREAM_EOF,
  *run(flags, { dockerd, tool, now }): Coroutine<ToolOutput> {
    const filter = filterOf(flags, FILTERS);
    const { sinceNs, untilNs } = logSelection(flags, now);
    const format = flags.get("format");
    checkEventTemplate(format);
    let next = flags.has("since") ? 0 : dockerd.events.count;
    for (;;) {
      const list = dockerd.events.since(next);
      next = dockerd.events.count;
      for (const event of list) {
        if (event.atNs < sinceNs || event.atNs > untilNs || !filter(event)) continue;
        const text = format === "" ? plainText(event) : renderTemplate(format, new Message(event));
        tool.print(`${text}\n`);
      }
      const left = untilNs - dockerd.sim.now;
      if (left <= 0) return ok("");
      yield left === Number.POSITIVE_INFINITY
        ? { queues: [dockerd.events.changed] }
        : { queues: [dockerd.events.changed], timeoutNs: left };
    }
  },
};
