/** The report's map of the running lab, and the panel of the request whose path it shows. */
import { useCallback, useMemo, useState } from "preact/hooks";
import { firstRequest, useArrowKeys } from "../../report/page/app.tsx";
import { MapPanel } from "../../report/page/map/panel.tsx";
import { type Selection, wholePath } from "../../report/page/selection.ts";
import { selectionOfSpan } from "../../report/page/spans.tsx";
import { CaptureView } from "../../report/page/view.ts";
import type { LiveView } from "../messages.ts";
import { FaultBar } from "./fault-bar.tsx";
import type { LabClient } from "./lab-client.ts";
import { RequestPanel } from "./request-panel.tsx";

/** A network with more segments or machines than this gets the width of the requests too. */
const MAX_NARROW_SEGMENTS = 2;
const MAX_NARROW_MACHINES = 8;

export function LiveMap({ client }: { client: LabClient }) {
  const { view } = client.state;
  if (view !== null) return <MapAndRequest client={client} live={view} />;
  return (
    <>
      <section class="network" aria-label="Network" />
      <section class="requests" aria-label="Requests" />
    </>
  );
}

interface Choice {
  readonly request: number;
  readonly selection: Selection;
  /** The user has chosen a step, and not just a connection. */
  readonly isStep: boolean;
}

function MapAndRequest({ client, live: { request, capture, spans } }: { client: LabClient; live: LiveView }) {
  const view = useMemo(() => new CaptureView(capture), [capture]);
  const [chosen, setChosen] = useState<Choice | null>(null);
  const isChosen = chosen?.request === request && chosen.selection.packet < view.data.packets.length;
  const failedCall = spans.findLast(({ hasFailed }) => hasFailed);
  const selection = isChosen
    ? chosen.selection
    : ((failedCall && selectionOfSpan(view, failedCall.span)) ?? wholePath(view, firstRequest(view)));
  const select = useCallback(
    (next: Selection, isStep = true) => setChosen({ request, selection: next, isStep }),
    [request],
  );
  useArrowKeys(view, (next) => select(next(selection)));
  const { check } = client.state;
  const { segments, machines } = capture.map;
  const isWide = segments.length > MAX_NARROW_SEGMENTS || machines.length > MAX_NARROW_MACHINES;
  return (
    <>
      <section class={isWide ? "network wide" : "network"} aria-label="Network">
        <FaultBar client={client} map={view.data.map} />
        <MapPanel
          view={view}
          selection={selection}
          hasFixedHeight
          marks={check?.kind === "checked" ? check.report.check!.marks : undefined}
          onStep={(step) => select({ ...selection, step })}
        />
      </section>
      <RequestPanel
        client={client}
        request={request}
        spans={spans}
        view={view}
        selection={selection}
        followsStep={isChosen && chosen.isStep}
        onGo={(change) => select({ ...selection, ...change })}
        onSelect={(next) => select(next, false)}
      />
    </>
  );
}
