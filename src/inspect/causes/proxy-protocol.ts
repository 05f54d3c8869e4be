/** Only one end of a connection uses the PROXY protocol, so the server rejects the first bytes. */

import type { Hop } from "../../engine/trace/journey.ts";
import { asciiText } from "../../host/ascii.ts";
import { parseProxyHeader } from "../../host/http/proxy-protocol.ts";
import { namespaceOf } from "../../lab/network/underlay.ts";
import { placeText } from "../../util/place-text.ts";
import { type Failure, type Fault, fault } from "../failure/failure.ts";
import { objectAt } from "../failure/object.ts";
import type { Remedy } from "../fix/remedy.ts";
import { type ConfigFile, hostConfigs } from "../fix/server-config.ts";

/** Returns the first data that one side sent; "" if it sent none. */
function firstData({ packets }: Failure, isReply: boolean): string {
  const first = packets.find((one) => one.isReply === isReply && one.summary.tcp?.dataBytes);
  if (first === undefined) return "";
  const { length, tcp } = first.summary;
  return asciiText(first.path.bytes.subarray(length - tcp!.dataBytes, length));
}

/** Returns the remedies that replace `pattern` in each file that has it. The pattern is valid in sed and in JavaScript. */
const replace = (files: readonly ConfigFile[], pattern: string, replacement: string): Remedy[] =>
  files
    .filter(({ text }) => new RegExp(pattern, "m").test(text))
    .flatMap((file) => file.edit(`s/${pattern}/${replacement}/`));

export function proxyProtocolFault(failure: Failure): Fault | null {
  const { request, connection } = failure;
  const [sent, response] = [firstData(failure, false), firstData(failure, true)];
  if (sent === "" || request.fate.kind !== "arrived") return null;
  const [client, server] = [request.hops[0], request.hops.at(-1)!];
  const { dport } = server.after;
  const [senders, listeners] = [client, server].map((hop) => configFilesOf(failure, hop));
  const nginx = `listen +([0-9.*]+:)?${dport}\\b[^;]*`;
  const haproxy = `bind +[0-9.*]*:${dport}\\b.*`;
  const backend = `^\\s*server .*:${connection.dport}\\b.*`;
  const expects = new RegExp(`${nginx} proxy_protocol|${haproxy} accept-proxy`);
  const isExpected = listeners.some(({ text }) => expects.test(text));
  const hasHeader = typeof parseProxyHeader(sent) === "object";
  const listener = `${dport}/tcp of ${placeText(server)}`;
  const object = objectAt(server, "socket", `${dport}/tcp`);
  if (hasHeader && !isExpected && /^(HTTP\/1\.\d 400 |$)/.test(response)) {
    const message = `${placeText(client)} starts the connection with a PROXY header, but the listener on ${listener} does not accept the PROXY protocol`;
    return fault("no-listener", object, message, [
      ...replace(listeners, nginx, "& proxy_protocol"),
      ...replace(listeners, haproxy, "& accept-proxy"),
      ...replace(senders, `(${backend}) send-proxy(-v2)?`, "\\1"),
    ]);
  }
  if (hasHeader || !isExpected || response !== "") return null;
  const message = `The listener on ${listener} accepts only connections that start with a PROXY header, and ${placeText(client)} sends none`;
  return fault("no-listener", object, message, replace(senders, backend, "& send-proxy"));
}

/** Returns the files that the servers of a namespace read: those of a host's processes, or those given to a container. */
function configFilesOf({ lab, diagnoses }: Failure, { machine, netns }: Hop): ConfigFile[] {
  if (netns === "host") return hostConfigs(lab, machine);
  const own = namespaceOf(lab, machine, netns);
  return own === undefined ? [] : diagnoses.flatMap((one) => one.configFiles?.(own) ?? []);
}
