/** Shows the words of a sentence that are in backticks as code. */
import type { JSX } from "preact";

export const withCode = (line: string): (JSX.Element | string)[] =>
  line.split("`").map((part, i) => (i % 2 === 1 ? <code key={i}>{part}</code> : part));
