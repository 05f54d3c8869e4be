/** A health check or a container's own command may hold the user's credentials, so what it sends gets substitutes. */

import { asciiBytes } from "../../host/ascii.ts";
import {
  partialSubstitute,
  rawWithOriginals,
  rawWithSubstitutes,
  withSubstitutes,
} from "../../host/http/private-words.ts";
import { byteText, utf8Encode } from "../../util/utf8.ts";
import type { ToolContext } from "./tool.ts";

export type Sender = Pick<ToolContext, "process" | "files">;

function isOwn({ process, files }: Sender): boolean {
  let first = process;
  while (first.parent !== null) first = first.parent;
  // `docker exec` starts from a shell of the machine.
  return files.fileSystem !== process.machine.files && first.ns === process.ns;
}

/** Returns an HTTP request as it is sent. */
export const requestBytes = (request: string, sender: Sender): Uint8Array =>
  asciiBytes(isOwn(sender) ? withSubstitutes(sender.process.ns.kernel, request, true) : request);

/** Returns the input of a client such as nc as it is sent. */
export const inputBytes = (text: string, sender: Sender): Uint8Array =>
  utf8Encode(isOwn(sender) ? rawWithSubstitutes(sender.process.ns.kernel, text) : text);

/** Returns a datagram that such a program has received, as its sender wrote it. */
export const receivedText = (data: Uint8Array, receiver: Sender): string =>
  rawWithOriginals(receiver.process.ns.kernel, byteText(data), isOwn(receiver));

/** Takes the reads of one stream in order, and an empty one at its end. */
export type StreamReader = (data: Uint8Array) => string;

/** As {@link receivedText}. A read can end inside a substitute, so that part waits for the next one. */
export function streamReader(receiver: Sender): StreamReader {
  const { kernel } = receiver.process.ns;
  let held = "";
  return (data) => {
    const text = held + byteText(data);
    held = data.length === 0 ? "" : partialSubstitute(kernel, text);
    return rawWithOriginals(kernel, text.slice(0, text.length - held.length), isOwn(receiver));
  };
}
