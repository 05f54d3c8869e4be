/** Finds the commands that the manual asks its readers to paste into their own shell. */
import { findPaths, readPage } from "./pages.ts";

export interface HostCommand {
  readonly page: string;
  /** The arguments of meshwire on one line, without pipes and redirections. */
  readonly text: string;
  /** The arguments that meshwire must receive. */
  readonly words: readonly string[];
}

export function hostCommands(): HostCommand[] {
  const pages = findPaths(
    "README.md",
    "captures/*.md",
    "captures/problems/*.md",
    "src/docs/{guides,tutorials}/*.md",
  );
  return pages.flatMap((page) => {
    const joined = readPage(page).text.replace(/ \\\n +/g, " ");
    return Array.from(joined.matchAll(/npx meshwire ((?:"[^"\n]*"|(?! [|>] )[^`\n])+)/g), ([, text]) => ({
      page,
      text,
      words: text.match(/(?:"[^"]*"|\S)+/g)!.map((word) => word.replaceAll('"', "")),
    }));
  });
}
