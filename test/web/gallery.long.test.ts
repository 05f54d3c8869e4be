/** Every lab of the gallery works in every tab, and its downloaded commands run on the command line. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { galleryLabs } from "../../src/cli/web/gallery.ts";
import { CHECK } from "../../src/questions/check.ts";
import { answer } from "../../src/questions/question.ts";
import { checkReport } from "../../src/report/check-report.ts";
import { loadSource, quietSubject } from "../../src/web/worker/lab-source.ts";
import { meshwire } from "../cli/in-process.ts";
import { runsAll, sampled } from "../support/sample.ts";
import { User } from "./user.ts";

const LABS = galleryLabs();
/** The page writes the values of parameters into its own lab file. */
const WITH_PARAMETERS = LABS.filter(({ work }) => /^parameters:/m.test(work.text));
/** A loop of failing requests precedes one that prints its own statuses. */
const WITH_LOOPS = LABS.filter(({ id }) => id === "snat-ports-exhausted");
const CASES = new Set([...sampled(WITH_PARAMETERS, 4), ...WITH_LOOPS, ...sampled(LABS, 40)]);

test.each([...CASES])(
  "$id",
  async ({ work }) => {
    const user = new User(work);
    const { session, status } = user;
    session.handle({ kind: "run-guide", index: status.guide!.length });
    session.handle({ kind: "reach", from: status.terminals![0] });
    expect(status.ports!.from).toBe(status.terminals![0]);
    expect(user.last("failed")).toBeUndefined();

    session.handle({ kind: "query-check" });
    const subject = quietSubject(loadSource(user.last("check-query").lab));
    const check = () => checkReport(subject.loaded!, subject.live.lab, answer(CHECK, subject, {}));
    if (subject.live.lab.orchestrators.nodes().length > 0) expect(check().verdict.headline).toMatch(/\.$/);

    session.handle({ kind: "save-commands" });
    const { name, content } = user.last("file");
    const directory = mkdtempSync(join(tmpdir(), "meshwire-gallery-"));
    onTestFinished(() => rmSync(directory, { recursive: true }));
    writeFileSync(join(directory, name), content);
    expect(await meshwire(directory, ["run", name, "--quiet"])).toMatchObject({ status: 0, stdout: "" });
  },
  runsAll() ? 600_000 : undefined,
);
