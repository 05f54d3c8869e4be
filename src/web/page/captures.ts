/** Opens the report of dropped capture files. Its script loads only then, so that the start page stays small. */
import { render } from "preact";
import type { Report } from "../../report/model.ts";
import type { PageMessage } from "../messages.ts";
import { startWorker } from "./lab-client.ts";

export const isCapture = ({ name }: File): boolean => /\.p?cap(ng)?\d*(\.gz)?$/i.test(name);

/** Replaces the site by the report, until the user goes back. */
function showReport(report: Report): void {
  render(null, document.getElementById("page")!);
  history.pushState(null, "", "#captures");
  addEventListener("hashchange", () => REPORT_FRAGMENTS.includes(location.hash) || location.reload());
  document.querySelector<HTMLLinkElement>("[rel=stylesheet]")!.href = "report/style.css";
  const data = { id: "report", type: "application/json", text: JSON.stringify(report) };
  for (const script of [data, { src: "report/page.js" }])
    document.body.append(Object.assign(document.createElement("script"), script));
}

const REPORT_FRAGMENTS = ["#captures", "#map"];

export const showsReport = (): boolean => document.getElementById("report") !== null;

export function openCaptures(files: File[], onError: (text: string) => void): void {
  const worker = startWorker((message) => {
    worker.terminate();
    if (message.kind === "stitched") showReport(message.report);
    else if (message.kind === "failed") onError(message.text);
  });
  worker.postMessage({ kind: "stitch", files } satisfies PageMessage);
}
