/** Shows the report of dropped files. Its script loads only then, so that the start page stays small. */
import { render } from "preact";
import type { ReportPage } from "../../report/model.ts";

/** Replaces the site by the report, until the user goes back. */
export function showReport(report: ReportPage): void {
  const root = document.getElementById("page")!;
  render(null, root);
  // The report has its own copy of Preact, which must not find the state of this one.
  root.replaceWith(root.cloneNode());
  const back = Object.assign(document.createElement("a"), { href: "#labs", text: "‹ Start page" });
  document.body.insertBefore(document.createElement("nav"), document.body.firstChild).append(back);
  document.querySelector<HTMLLinkElement>("[rel=stylesheet]")!.href = "report/style.css";
  const data = { id: "report", type: "application/json", text: JSON.stringify(report) };
  for (const script of [data, { src: "report/page.js" }])
    document.body.append(Object.assign(document.createElement("script"), script));
}

export const showsReport = (): boolean => document.getElementById("report") !== null;
