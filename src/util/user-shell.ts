/** Quoting for the commands that users paste into their own shell. A lab's shell has `quotedWord`. */

let isWindows = false;

/** Selects cmd.exe and PowerShell in place of bash and zsh. This layer cannot see the platform, so a front end tells it. */
export function useWindowsShells(value: boolean): void {
  isWindows = value;
}

/** Returns the end of a line that continues, or null, because cmd.exe and PowerShell have none in common. */
export const lineContinuation = (): string | null => (isWindows ? null : " \\");

/** zsh expands a leading `=`. */
const PLAIN_ON_UNIX = /^(?!=)[\p{L}\p{M}\p{N}_./:=@%+,-]+$/u;
/** PowerShell takes `a,b` for a list, splits `-a.b` and removes `--`. Git Bash removes a bare backslash. */
const PLAIN_ON_WINDOWS = /^(?!--$|-.*[.:])[\p{L}\p{M}\p{N}_./:=%+-]+$/u;

/** Quotes a word for a POSIX shell, if it needs that. */
export const unixWord = (word: string): string =>
  PLAIN_ON_UNIX.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;

/**
 * Quotes a word for the shells of the user's system. On Windows, no quotes stop both `%NAME%` in cmd.exe and
 * `$NAME` in PowerShell.
 */
export function userWord(word: string): string {
  if (!isWindows) return unixWord(word);
  if (PLAIN_ON_WINDOWS.test(word)) return word;
  // A Windows program halves the backslashes before a quote.
  return `"${word.replace(/\\+(?="|$)/g, "$&$&").replaceAll('"', '""')}"`;
}
