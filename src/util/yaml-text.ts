/** Adapts the input and the messages of the YAML library. */

/** Makes each object of a JSON stream a YAML document, and keeps the line numbers. Other text is unchanged. */
export const withDocumentMarkers = (text: string): string =>
  /^\s*\{\s*"/.test(text) ? text.replace(/(\}\s*\n)\{/g, "$1--- {") : text;

/** Removes the source text that ends a message: a password without quotes is a common cause of errors. */
export const withoutSource = (message: string): string =>
  message.split("\n")[0].replace(/(?<=\S): .*|(?<=escape sequence) .*|(?<=^The) \S+(?= tag )/, "");
