/** Shows the path of a failed request and of its reply on one line each, with a cross where it ended. */
import type { Journey } from "../../engine/trace/journey.ts";
import { dropOf, isLost } from "../drop.ts";
import type { Connection } from "../model.ts";
import { type CaptureView, netnsText } from "./view.ts";

/** Consecutive hops on one machine. */
interface Stage {
  readonly machine: string;
  /** The namespaces that the packet crossed there, except the host namespace. */
  readonly namespaces: string[];
}

/** A longer path is abbreviated in the middle. */
const MAX_STAGES = 9;

function stagesOf({ hops }: Journey): Stage[] {
  const stages: Stage[] = [];
  for (const { machine, netns } of hops) {
    if (stages.at(-1)?.machine !== machine) stages.push({ machine, namespaces: [] });
    const { namespaces } = stages.at(-1)!;
    const name = netnsText(netns);
    if (name !== "" && namespaces.at(-1) !== name) namespaces.push(name);
  }
  return stages;
}

export function PathSummary({ view, connection }: { view: CaptureView; connection: Connection }) {
  const failed = view.data.packets[connection.keyPacket];
  const request = failed.isReply
    ? view.packetsOf(connection).find((one) => !one.isReply && !isLost(one))
    : undefined;
  return (
    <div class="path-summary">
      {request !== undefined && <Line name="Request" stages={stagesOf(request.journey)} hasFailed={false} />}
      <Line
        name={failed.isReply ? "Reply" : "Request"}
        stages={stagesOf(failed.journey)}
        hasFailed={dropOf(failed) !== null || connection.outcome === "unanswered"}
      />
    </div>
  );
}

function Line({ name, stages, hasFailed }: { name: string; stages: readonly Stage[]; hasFailed: boolean }) {
  const omitted = stages.length - MAX_STAGES;
  const shown = omitted > 0 ? [...stages.slice(0, 4), null, ...stages.slice(4 - MAX_STAGES)] : stages;
  return (
    <div class={`line ${name.toLowerCase()}`}>
      <span class="name">{name}</span>
      <ol>
        {shown.map((stage, i) =>
          stage === null ? (
            <li key={i}>{omitted} more</li>
          ) : (
            <li key={i} class={i === shown.length - 1 ? (hasFailed ? "lost" : "arrived") : ""}>
              {stage.machine}
              {stage.namespaces.length > 0 && <small>{stage.namespaces.join(" › ")}</small>}
            </li>
          ),
        )}
      </ol>
    </div>
  );
}
