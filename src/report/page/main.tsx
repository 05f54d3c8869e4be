/** The entry point of the HTML report: reads the embedded data and renders it. */
import { render } from "preact";
import { REPORT_VERSION, type ReportPage } from "../model.ts";
import { App } from "./app.tsx";

const root = document.getElementById("page")!;
const report = JSON.parse(document.getElementById("report")!.textContent!) as ReportPage;
if (report.version === REPORT_VERSION) render(<App report={report} />, root);
else root.textContent = `Unsupported report version ${report.version}; expected ${REPORT_VERSION}.`;
