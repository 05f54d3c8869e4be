/** What the TLS clients among the commands share: the trusted certificates, and OpenSSL's error texts. */
import { ALERTS } from "../../host/tls/connection.ts";
import { CA_BUNDLE } from "../../host/tls/pki.ts";
import type { TlsError } from "../../host/tls/session.ts";
import { certificatesIn, type WebCertificate } from "../../host/tls/trust.ts";
import type { ToolContext } from "../command/tool.ts";

/** Returns the lab's CA, and what the user has added to the system's bundle. */
export const systemRoots = ({ machine, files }: ToolContext): WebCertificate[] => [
  ...machine.pki.roots,
  ...certificatesIn(files.get(CA_BUNDLE)),
];

const ALERT_TEXTS: Readonly<Record<number, string>> = {
  [ALERTS.handshakeFailure]: "sslv3 alert handshake failure",
  [ALERTS.protocolVersion]: "tlsv1 alert protocol version",
  [ALERTS.unrecognizedName]: "tlsv1 unrecognized name",
  [ALERTS.certificateRequired]: "tlsv13 alert certificate required",
};
/** SSL_AD_REASON_OFFSET. */
const ALERT_REASONS = 1000;

/** Returns OpenSSL's error for an alert, or for a peer that does not speak TLS. */
export function opensslError({ alert }: TlsError): string {
  if (alert === null) return "error:0A00010B:SSL routines::wrong version number";
  const code = ALERT_REASONS + alert;
  return `error:0A000${code.toString(16).toUpperCase()}:SSL routines::${ALERT_TEXTS[alert] ?? `reason(${code})`}`;
}
