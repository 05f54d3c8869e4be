/**
 * Splits a command string into shell words, for `--entrypoint`, `--args` and Compose's `command`
 * (mattn/go-shellwords).
 */

import { UsageError } from "../../../util/errors.ts";
import type { Reject } from "./flags.ts";

/** Splits `text` and removes quotes and backslashes. It performs no expansion. */
export function shellWords(text: string, reject: Reject = (reason) => new UsageError(reason)): string[] {
  const words: string[] = [];
  let word: string | null = null;
  let quote = "";
  for (let i = 0; i < text.length; i++) {
    const c = text[i];
    if (c === "\\" && quote !== "'") {
      i++;
      word = (word ?? "") + (text[i] ?? "");
    } else if (quote !== "") {
      if (c === quote) quote = "";
      else word += c;
    } else if (c === '"' || c === "'") {
      quote = c;
      word ??= "";
    } else if (!/\s/.test(c)) word = (word ?? "") + c;
    else if (word !== null) {
      words.push(word);
      word = null;
    }
  }
  if (quote !== "") throw reject("EOF found when expecting closing quote");
  return word === null ? words : [...words, word];
}
