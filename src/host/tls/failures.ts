/** The failed handshakes that a lab records for a diagnosis. */

import type { TlsError } from "./session.ts";

/** A client's error with the name that it wanted, or plain data that a server has received in place of a ClientHello. */
export type HandshakeFailure = { readonly error: TlsError; readonly host: string } | "plain";
