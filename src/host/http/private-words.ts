/**
 * Keeps the credentials in the files that a lab reads in place out of its packets. A word in a query, or in a header that
 * routes nothing, is sent as a substitute of the same length, unless the lab file has it or it has arrived in a message.
 * A server that can test such a word reads the original.
 */
import type { Kernel } from "../../engine/core/kernel.ts";
import { parseIp } from "../../engine/wire/ip-address.ts";
import { splitHostPort } from "../host-text.ts";
import { LOAD_HEADER } from "../observer.ts";

/** The headers that route or frame a message, and those that a server computes. */
const OPEN_HEADERS =
  `host connection upgrade keep-alive expect forwarded x-forwarded-(?:for|host|port|prefix|proto|server) x-real-ip
  accept(?:-encoding|-ranges)? content-(?:type|length|range) transfer-encoding date etag last-modified server www-authenticate
  cache-control x-content-type-options ${LOAD_HEADER}`.split(/\s+/);
const OPEN_HEADER = new RegExp(`^(?:${OPEN_HEADERS.join("|")}):`, "i");
/** The name of a client. Any other agent may be a password, with which a health check identifies itself. */
const STOCK_AGENT = /^user-agent: (?:Wget|[\w-]+\/[\d.]+)$/i;
/** The user and password of a URL. */
const USER_INFO = /(?<=\/\/)[^\s/?]+(?=@)/;
/** A shorter word has too few substitutes. */
const WORD = /[^\s\0,;&="]{4,}/g;
/** Captures the name of a parameter and its value. The built-in server reads the size of its response, and its delay. */
const PARAMETER = /(?<=[?&])(?!(?:s=\d{1,5}|size=\d{1,11})(?![^\s&]))([^\s&=]*=)?([^\s&]*)/g;
/** The head of a body with fields, as `curl -d` sends it. */
const FORM = /^(?=.*^content-length:).*^content-type: application\/(?:json|x-www-form)/ims;
const SUBSTITUTE = /(?<!\*)\*+[A-Z]*[\da-z]/g;
const PARTIAL_SUBSTITUTE = /(?<!\*)\*+[A-Z]*$/;

/** Replaces each word of a head that may be a credential. */
function mapWords(head: string, replace: (word: string) => string): string {
  const inValue = (value: string): string => value.replace(WORD, replace);
  const inQuery = (query: string): string =>
    query.replace(PARAMETER, (_, name = "", value: string) => name + inValue(value));
  return head.replace(/.+/g, (line: string, at: number) => {
    if (at === 0 || /^location:/i.test(line))
      return line.replace(USER_INFO, inValue).replace(/\?\S*/, inQuery);
    return OPEN_HEADER.test(line) || STOCK_AGENT.test(line) ? line : line.replace(/(?<=:).*/, inValue);
  });
}

/** Returns the function that gives a word its form on the wire, or null if none changes. A real peer needs the originals. */
function substituterOf({ keys }: Kernel): ((word: string) => string) | null {
  const { publicText } = keys.substitutes;
  if (publicText === null || keys.hasRealPeers) return null;
  const { texts } = keys;
  return (word) => {
    if (texts.clear.has(word) || parseIp(splitHostPort(word)[0]) !== null) return word;
    if (!publicText.includes(word)) return texts.onWire(word);
    texts.clear.add(word);
    return word;
  };
}

/** Returns a message as it is sent. `isOwnBody` says that no client has supplied the body. */
export function withSubstitutes(kernel: Kernel, message: string, isOwnBody = false): string {
  const onWire = substituterOf(kernel);
  if (onWire === null) return message;
  return message.replace(
    /^(.*?\r\n\r\n)(.*)$/s,
    (_, head: string, body: string) =>
      mapWords(head, onWire) + (isOwnBody && FORM.test(head) ? body.replace(WORD, onWire) : body),
  );
}

/** Returns text of any protocol as it is sent. Each word may be a credential, unless the text starts with the head of a request. */
export function rawWithSubstitutes(kernel: Kernel, text: string): string {
  const onWire = substituterOf(kernel);
  if (onWire === null) return text;
  const inStream = (word: string): string => {
    const sent = onWire(word);
    if (sent === word) return word;
    kernel.keys.texts.isInStreams = true;
    if (!sent.startsWith("*"))
      kernel.noteNotModelled("this many short words in a container's data", "some arrive changed", "any");
    return sent;
  };
  const [head] = /^\S+ \S+ HTTP\/.*?(?:\n\r?\n|$)/s.exec(text) ?? [""];
  return mapWords(head, inStream) + text.slice(head.length).replace(WORD, inStream);
}

/** Returns the end of a read that may be the start of a substitute, or "". */
export const partialSubstitute = ({ keys }: Kernel, text: string): string =>
  (keys.texts.isInStreams && PARTIAL_SUBSTITUTE.exec(text)?.[0]) || "";

/** Returns such text as its sender wrote it. With `mayRelay`, the receiver can pass its words on unchanged. */
export function rawWithOriginals({ keys }: Kernel, text: string, mayRelay: boolean): string {
  if (keys.substitutes.publicText === null) return text;
  if (mayRelay) for (const [word] of text.matchAll(WORD)) keys.texts.clear.add(word);
  return text.replace(SUBSTITUTE, (word) => keys.texts.original(word));
}

/** Returns a head as its sender wrote it. */
export function withOriginals({ keys }: Kernel, head: string): string {
  if (keys.substitutes.publicText === null) return head;
  mapWords(head, (word) => {
    keys.texts.clear.add(word);
    return word;
  });
  return head.replace(SUBSTITUTE, (word) => keys.texts.original(word));
}
