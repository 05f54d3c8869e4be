/** Shows the report of dropped files. Its script loads only then, so that the start page stays small. */
import { render } from "preact";
import type { ReportPage } from "../../report/model.ts";

/** Replaces the site by the report, until the user goes back. */
export function showReport(report: ReportPage): void {
  render(null, document.getElementById("page")!);
  history.pushState(null, "", "#report");
  addEventListener("hashchange", () => REPORT_FRAGMENTS.includes(location.hash) || location.reload());
  document.querySelector<HTMLLinkElement>("[rel=stylesheet]")!.href = "report/style.css";
  const data = { id: "report", type: "application/json", text: JSON.stringify(report) };
  for (const script of [data, { src: "report/page.js" }])
    document.body.append(Object.assign(document.createElement("script"), script));
}

const REPORT_FRAGMENTS = ["#report", "#map"];

export const showsReport = (): boolean => document.getElementById("report") !== null;
