/** Splits `KEY=VALUE` at its first `=`. A text without one has no value. */
export function keyValue(text: string): [key: string, value: string | undefined] {
  const at = text.indexOf("=");
  return at < 0 ? [text, undefined] : [text.slice(0, at), text.slice(at + 1)];
}
