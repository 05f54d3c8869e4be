/**
 * Lists a packet's journey hop by hop: each frame with the decisions after it, and the headers and bytes of
 * the selected one.
 */

import { useEffect, useRef } from "preact/hooks";
import type { Decision } from "../../engine/trace/journey.ts";
import { placeText } from "../../util/place-text.ts";
import { dropOf, dropRule, shortMessage } from "../drop.ts";
import type { Packet, Step } from "../model.ts";
import { changesBetween, layersOf } from "./headers.ts";
import { type CaptureView, countText, decisionsAt, durationText } from "./view.ts";

interface StepsProps {
  readonly view: CaptureView;
  readonly packet: Packet;
  readonly step: number;
  readonly onStep: (step: number) => void;
}

export function Steps({ view, packet, step, onStep }: StepsProps) {
  const start = view.timeOf(packet, 0);
  const list = useRef<HTMLOListElement>(null);
  useEffect(() => {
    const box = list.current;
    const button = box?.querySelector<HTMLElement>("[aria-current=step]");
    if (box === null || button == null) return;
    // Only the selected step is a tab stop, so the focus moves with it.
    if (box.querySelector("button:focus") !== null) button.focus({ preventScroll: true });
    const item = button.closest("li")!;
    const top = item.offsetTop - box.offsetTop;
    if (top < box.scrollTop || top + item.offsetHeight > box.scrollTop + box.clientHeight)
      box.scrollTop = Math.min(top, top + item.offsetHeight - box.clientHeight);
  }, [packet, step]);
  return (
    <ol class="steps" ref={list} aria-label="Path of the packet">
      {packet.steps.map((each, i) => {
        const startsHop = each.hop !== packet.steps[i - 1]?.hop;
        return (
          <li key={i} class={stateOf(packet, i, step)}>
            {startsHop && (
              <h4>
                <span class="hop-number">{each.hop + 1}</span> {placeText(packet.journey.hops[each.hop])}
              </h4>
            )}
            <button
              type="button"
              tabIndex={i === step ? 0 : -1}
              aria-current={i === step ? "step" : undefined}
              onClick={() => onStep(i)}
            >
              <span class="device">{deviceText(view, each)}</span>
              <span class="time">+{durationText(view.timeOf(packet, i) - start)}</span>
            </button>
            <Decisions packet={packet} step={i} isSelected={i === step} />
            {i === step && <Details view={view} packet={packet} step={i} />}
          </li>
        );
      })}
    </ol>
  );
}

function stateOf(packet: Packet, i: number, selected: number): string {
  if (dropOf(packet) !== null && i === packet.steps.length - 1) return "end";
  return i === selected ? "here" : i < selected ? "passed" : "";
}

function deviceText(view: CaptureView, { hop, frame, device }: Step): string {
  const name = view.deviceName(device);
  if (frame < 0) return hop === 0 ? "local output" : view.data.isPartial ? "not captured" : "tunnel output";
  return ["in", "out", "not sent on", "on"][view.data.frames.direction[frame]].concat(" ", name);
}

const isAcceptPolicy = (decision: Decision) => decision.kind === "policy" && decision.target === "ACCEPT";

function Decisions({ packet, step, isSelected }: { packet: Packet; step: number; isSelected: boolean }) {
  // ACCEPT policies apply at almost every step, so only the selected step lists them.
  const shown = decisionsAt(packet, step).filter((decision) => isSelected || !isAcceptPolicy(decision));
  if (shown.length === 0) return null;
  const rule = dropRule(packet);
  const isVerdict = (decision: Decision) =>
    decision === rule || (decision.kind === "drop" && dropOf(packet) !== null);
  return (
    <ul class="decisions">
      {shown.map((decision, i) => (
        <li key={i} class={isVerdict(decision) ? "verdict" : ""}>
          {decision.text}
          {isSelected && decision.kind === "rule" && <code>{decision.spec}</code>}
          {isSelected && "packets" in decision && decision.packets > 0 && (
            <span class="counters">
              {countText(decision.packets, "packet")}, {countText(decision.bytes, "byte")} so far
            </span>
          )}
        </li>
      ))}
    </ul>
  );
}

/** Shows where and why a packet was dropped or is still pending. */
export function FateLine({ packet: { journey, isLastSeen } }: { packet: Packet }) {
  const { fate } = journey;
  if (fate.kind === "arrived") return null;
  if (isLastSeen)
    return (
      <p class="fate">
        <strong>Last seen</strong> {fate.message}
      </p>
    );
  const verb = fate.kind === "pending" ? "Pending" : fate.byReceiver ? "Rejected" : "Dropped";
  return (
    <p class="fate">
      <strong>{verb}</strong> at {placeText(fate)}: {shortMessage(fate)}
    </p>
  );
}

function Details({ view, packet, step }: { view: CaptureView; packet: Packet; step: number }) {
  const { frame } = packet.steps[step];
  if (frame < 0) return null;
  const layers = layersOf(view.bytesOf(frame), view.isRaw(frame));
  const before = packet.steps.slice(0, step).findLast((earlier) => earlier.frame >= 0);
  const changes =
    before === undefined
      ? []
      : changesBetween(layersOf(view.bytesOf(before.frame), view.isRaw(before.frame)), layers);
  return (
    <div class="details">
      {changes.length > 0 && (
        <dl class="changes" aria-label="Header changes since the previous step">
          {changes.map(({ text, before: was, after }) => (
            <div key={text}>
              <dt>{text}</dt>
              <dd>{after !== "" && [<del key="was">{was}</del>, " → ", <ins key="is">{after}</ins>]}</dd>
            </div>
          ))}
        </dl>
      )}
      <details>
        <summary>Headers and bytes</summary>
        {layers.map(({ name, fields, off }) => (
          <p key={off} class="layer">
            <strong>{name}</strong>{" "}
            {Object.entries(fields)
              .map((field) => field.join(" "))
              .join(", ")}
          </p>
        ))}
        <pre class="bytes" tabIndex={0}>
          {hexDump(view.bytesOf(frame))}
        </pre>
        {view.data.frames.keptBytes[frame] < view.data.frames.lengthBytes[frame] && (
          <p>
            Showing the first {view.data.frames.keptBytes[frame]} of {view.data.frames.lengthBytes[frame]}{" "}
            bytes.
          </p>
        )}
      </details>
    </div>
  );
}

const ROW = 16;

function hexDump(bytes: Uint8Array): string {
  const rows: string[] = [];
  for (let at = 0; at < bytes.length; at += ROW) {
    const row = [...bytes.subarray(at, at + ROW)];
    const hex = row.map((byte) => byte.toString(16).padStart(2, "0")).join(" ");
    const text = row.map((byte) => (byte >= 32 && byte < 127 ? String.fromCharCode(byte) : ".")).join("");
    rows.push(`${at.toString(16).padStart(4, "0")}  ${hex.padEnd(ROW * 3)} ${text}`);
  }
  return rows.join("\n");
}
