/** The destination of text for the user. */

/** Standard output and its colours. */
export interface Output {
  out(text: string): void;
  red(text: string): string;
  green(text: string): string;
  dim(text: string): string;
}

/** Returns the colours of an {@link Output}: ANSI escape sequences, or none. */
export function colours(isEnabled: boolean): Omit<Output, "out"> {
  const paint = (code: number) => (text: string) => (isEnabled ? `\x1b[${code}m${text}\x1b[0m` : text);
  return { red: paint(31), green: paint(32), dim: paint(2) };
}
