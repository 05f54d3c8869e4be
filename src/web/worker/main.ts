/** The entry point of the Web Worker. One worker runs the lab, and another searches for a fix or a plan. */

import type { WallClock } from "../../lab/live/paced-clock.ts";
import { CHECK } from "../../questions/check.ts";
import type { ExplainProgress } from "../../questions/explain/types.ts";
import { EXPLAIN } from "../../questions/explain.ts";
import { answer } from "../../questions/question.ts";
import { checkReport } from "../../report/check-report.ts";
import type { LabStatus, PageMessage, Send } from "../messages.ts";
import type { LabSource } from "../work.ts";
import { openFiles } from "./dropped-files.ts";
import { hostAnswer, hostPorts, hostWalk } from "./host.ts";
import { loadSource, problemOf, quietSubject } from "./lab-source.ts";
import { Session } from "./session.ts";

const send: Send = (message) => postMessage(message);

const WALL_CLOCK: WallClock = {
  nowMs: () => performance.now(),
  setTimer(callback, delayMs) {
    const timer = setTimeout(callback, delayMs);
    return () => clearTimeout(timer);
  },
};

let session: Session | null = null;

function validation(lab: LabSource): Partial<LabStatus> {
  let validated = null;
  const problem = problemOf(() => {
    validated = {
      text: lab.text,
      terminals: [...loadSource(lab).spec.machines.map(({ name }) => name), "lab"],
    };
  });
  return { problem, validated };
}

function handle(message: PageMessage): void {
  if (message.kind === "open") {
    const problem = problemOf(() => {
      session = new Session(message.work, WALL_CLOCK, send);
    });
    send({ kind: "status", status: { problem, ...(problem !== null && { progress: null }) } });
    session?.start(message.typeahead);
  } else if (message.kind === "validate") send({ kind: "status", status: validation(message.lab) });
  else if (message.kind === "read") send(openFiles(message.files, message.stitchOptions));
  else if (message.kind === "host-ports")
    send({ kind: "status", status: { ports: hostPorts(message.files, WALL_CLOCK.nowMs) } });
  else if (message.kind === "host-check") send({ kind: "host-answer", ...hostAnswer(message.files) });
  else if (message.kind === "host-walk") send({ kind: "walk", ...hostWalk(message.files, message.row) });
  else if (message.kind === "find-fix") {
    const { lab, request } = message.query;
    const explanation = answer(EXPLAIN, quietSubject(loadSource(lab)), {
      from: `${request.machine}/${request.netns ?? "host"}`,
      command: request.command,
      onProgress: (progress: ExplainProgress) => send({ kind: "fix-progress", progress }),
    });
    send({ kind: "fix", explanation });
  } else if (message.kind === "check") {
    const progress = (text: string) => send({ kind: "check-progress", text });
    const subject = quietSubject(loadSource(message.lab), progress);
    const found = answer(CHECK, subject, {}, { progress });
    send({ kind: "checked", report: checkReport(subject.loaded!, subject.live.lab, found) });
  } else session?.handle(message);
}

addEventListener("message", ({ data }: MessageEvent<PageMessage>) => {
  try {
    handle(data);
  } catch (error) {
    send({ kind: "failed", text: error instanceof Error ? error.message : String(error) });
  }
});
