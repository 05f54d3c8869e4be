/** The packets arrive, but the TLS handshake fails. */

import { CertificateError } from "../../host/tls/client.ts";
import { ALERTS } from "../../host/tls/connection.ts";
import type { HandshakeFailure } from "../../host/tls/failures.ts";
import { CHAIN_PROBLEMS } from "../../host/tls/trust.ts";
import { placeText } from "../../util/place-text.ts";
import { type Failure, type Fault, fault } from "../failure/failure.ts";
import { objectAt } from "../failure/object.ts";
import { refusalOf, refusalText, socketAt } from "./proxy-refusal.ts";

/** Returns null if the server has only closed the connection, which has other causes. */
function messageOf(failure: HandshakeFailure, client: string, listener: string): string | null {
  if (failure === "plain") return `${client} sends plain text, but ${listener} expects TLS`;
  const { error, host } = failure;
  if (error instanceof CertificateError) {
    const { chain, problem } = error.peer;
    const reason =
      problem === null
        ? `it is valid for ${chain[0].names.join(", ")}, not for ${host}`
        : CHAIN_PROBLEMS[problem].text;
    return `${client} rejects the certificate "${chain[0].subject}" from ${listener}: ${reason}`;
  }
  if (error.reason === "invalid")
    return `${client} starts a TLS handshake, but ${listener} answers in plain text`;
  if (error.alert === ALERTS.unrecognizedName)
    return `The server on ${listener} has no certificate for ${host || "a client without SNI"}`;
  return error.alert === ALERTS.certificateRequired
    ? `The server on ${listener} requires a client certificate`
    : null;
}

export function tlsFault(observed: Failure): Fault | null {
  const { lab, request, connection } = observed;
  if (request.fate.kind !== "arrived") return null;
  const [client, server] = [request.hops[0], request.hops.at(-1)!];
  const { dport } = server.after;
  const { failures } = lab.pki;
  const failure =
    failures.find(client.machine, connection.source, connection.target) ?? failures.find(...socketAt(server));
  const message = failure && messageOf(failure, placeText(client), `${dport}/tcp of ${placeText(server)}`);
  const refusal = refusalOf(observed);
  const isRelated = refusal?.kind === "handshake" || (refusal?.kind === "certificate" && message);
  const text = [message, isRelated && refusalText(refusal)].filter(Boolean).join(". ");
  return text === "" ? null : fault("tls", objectAt(server, "socket", `${dport}/tcp`), text);
}
