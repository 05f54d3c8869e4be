/** The image of a report: its map, with the steps of a plan or with the path on which the page opens. */

import { type ComponentChildren, isValidElement, toChildArray } from "preact";
import type { ReportPage } from "../../../report/model.ts";
import { findingText } from "../../../report/page/cause-text.ts";
import { Drawing } from "../../../report/page/map/drawing.tsx";
import { layOut } from "../../../report/page/map/layout.ts";
import { stopsOf } from "../../../report/page/map/path.ts";
import { visitsOf } from "../../../report/page/map/visits.ts";
import { initialSelection } from "../../../report/page/selection.ts";
import { CaptureView } from "../../../report/page/view.ts";
import { SvgElement } from "./document.ts";
import { BOLD, SHEET_WIDTH, Sheet } from "./sheet.ts";

/** Renders components that have no state. An image has no buttons, so it drops their attributes. */
function elementsOf(nodes: ComponentChildren): (SvgElement | string)[] {
  return toChildArray(nodes).flatMap((node) => {
    if (!isValidElement(node)) return String(node);
    const { type, props } = node;
    if (typeof type === "function") return elementsOf((type as (all: object) => ComponentChildren)(props));
    const { children, ...all } = props;
    const attributes = Object.entries(all).filter(([name]) => !/^(?:on|aria-|role|tabindex)/i.test(name));
    return new SvgElement(
      type,
      Object.fromEntries(attributes) as Record<string, string>,
      elementsOf(children),
    );
  });
}

/** Resolves the variables to their light colours, as most converters need, and confines the rules to the map. */
function plainStyle(styleSheet: string): string {
  const variables = new Map(
    [...styleSheet.matchAll(/(--[\w-]+):([^;}]+)/g)].map(([, name, value]) => [name, value]),
  );
  const resolve = (text: string): string =>
    text.replace(/var\((--[\w-]+)\)/g, (_, name) => resolve(variables.get(name)!));
  return resolve(styleSheet.replace(/:root\{[^}]*\}/g, ""))
    .replace(/light-dark\(([^,]+),[^)]+\)/g, "$1")
    .replace(/(?<=\})svg\b/g, "svg svg");
}

/** `styleSheet` is that of the HTML report. */
export function mapImage(report: ReportPage, styleSheet: string): string {
  const { title, verdict, check, captures, commands, findings, mismatches = [] } = report;
  const sheet = new Sheet(title, verdict);
  const views = captures.map((capture) => new CaptureView(capture));
  const { capture, connection, packet: selected, step } = initialSelection(report, views);
  const command = commands[captures[capture]?.connections[connection]?.command];
  const finding = findings.find((one) => one.connection >= 0) ?? findings[0];
  const texts = [
    ...mismatches.map((one) => `Line ${one.line} is not as expected: ${one.command}`),
    ...(command === undefined ? [] : [`${command.machine}$ ${command.text}`]),
    ...(finding === undefined ? [] : Object.values(findingText(finding))),
    ...(check?.reasons.flatMap(({ text, script }) => [text, ...(script?.split("\n") ?? [])]) ?? []),
  ];
  for (const text of texts) sheet.text(text);
  sheet.gap();
  if (captures.length > 0) {
    const { map, packets } = captures[capture];
    const packet = packets[selected];
    const visits = visitsOf(map, packet);
    const layout = layOut(map, { room: { w: SHEET_WIDTH, h: SHEET_WIDTH }, visits, chosen: new Map() });
    const shown = { map, layout, packet, step, stops: stopsOf(map, layout, visits), marks: check?.marks };
    const handlers = { onToggle() {}, onInspect() {}, onHop() {} };
    const [drawn] = elementsOf(Drawing({ ...shown, ...handlers, scale: 1, found: new Set() }));
    const style = new SvgElement("style", {}, [plainStyle(styleSheet)]);
    sheet.drawing(new SvgElement("g", {}, [style, drawn]), layout.w, layout.h);
    sheet.gap();
  }
  if (check?.summary.length) sheet.text("Plan", BOLD);
  const steps = check?.steps.map((one, i) => `${i + 1}. ${one.title}`) ?? [];
  for (const text of [...(check?.summary ?? []), ...steps, ...(check?.warnings ?? [])]) sheet.text(text);
  return sheet.toString();
}
