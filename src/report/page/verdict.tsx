/** The start of every page: the verdict, the doubts and the notes of the finished answer. */
import type { ComponentChildren } from "preact";
import type { PageVerdict } from "../model.ts";
import { paragraphs, withCode } from "./prose.tsx";

interface VerdictProps {
  readonly of: PageVerdict;
  /** The details of the answer. */
  readonly children?: ComponentChildren;
}

export function Verdict({ of: { verdict, headline, reasons, remarks, hasDoubts }, children }: VerdictProps) {
  return (
    <section class={`answer ${verdict}${hasDoubts ? " doubtful" : ""}`} aria-label={headline}>
      <h2>{withCode(headline)}</h2>
      {paragraphs(reasons)}
      {paragraphs(remarks, "remark")}
      {children}
    </section>
  );
}
