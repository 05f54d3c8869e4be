/** wget's TLS handshake, with the messages of its GnuTLS backend. */
import type { TcpSock } from "../../../engine/tcp/tcp-sock.ts";
import type { Coroutine } from "../../../host/process.ts";
import { CertificateError, startTls, type TlsPeer } from "../../../host/tls/client.ts";
import { TlsError } from "../../../host/tls/session.ts";
import { certificatesIn } from "../../../host/tls/trust.ts";
import { SysError } from "../../../util/errors.ts";
import type { ToolContext } from "../../command/tool.ts";
import { systemRoots } from "../tls-client.ts";
import type { WgetArgs } from "./args.ts";

function gnutlsError(error: SysError): string {
  if (!(error instanceof TlsError)) return "Error in the pull function";
  if (error.reason === "closed") return "The TLS connection was non-properly terminated";
  return error.reason === "alert"
    ? "A TLS fatal alert has been received"
    : "An unexpected TLS packet was received";
}

function objections(level: string, host: string, { problem, hasName }: TlsPeer): string {
  const start = `${level}: The certificate of ‘${host}’`;
  const reason = problem === "expired" ? "has expired" : "doesn't have a known issuer";
  const text = problem === null ? "" : `${start} is not trusted.\n${start} ${reason}.\n`;
  return hasName ? text : `${text}The certificate's owner does not match hostname ‘${host}’\n`;
}

/** Runs the handshake. Returns the messages, and an exit status or 0. */
export function* secure(
  sk: TcpSock,
  host: string,
  { options }: WgetArgs,
  context: ToolContext,
  deadlineNs: number,
): Coroutine<{ status: number; text: string }> {
  const file = options.get("ca-certificate");
  const roots = [...systemRoots(context), ...certificatesIn(file && context.files.get(file))];
  const verifies = !options.has("no-check-certificate");
  try {
    const peer = yield* startTls(context.process, sk, { host, roots, verifies }, deadlineNs);
    return { status: 0, text: objections("WARNING", host, peer) };
  } catch (error) {
    if (error instanceof CertificateError) return { status: 5, text: objections("ERROR", host, error.peer) };
    if (!(error instanceof SysError)) throw error;
    const reason = error.code === "ETIMEDOUT" ? "" : `GnuTLS: ${gnutlsError(error)}.\n`;
    return { status: 4, text: `${reason}Unable to establish SSL connection.\n` };
  }
}
