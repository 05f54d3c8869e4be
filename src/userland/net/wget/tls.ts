/** wget's TLS handshake, with the messages of its GnuTLS backend. */
import type { TcpSock } from "../../../engine/tcp/tcp-sock.ts";
import type { Coroutine } from "../../../host/process.ts";
import { startTls } from "../../../host/tls/client.ts";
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

/** Runs the handshake, and then judges the certificate. Returns the messages, and an exit status or 0. */
export function* secure(
  sk: TcpSock,
  host: string,
  { options }: WgetArgs,
  context: ToolContext,
  deadlineNs: number,
): Coroutine<{ status: number; text: string }> {
  const file = options.get("ca-certificate");
  const roots = [...systemRoots(context), ...certificatesIn(file && context.files.get(file))];
  try {
    const { problem, hasName } = yield* startTls(
      context.process,
      sk,
      { host, roots, verifies: false },
      deadlineNs,
    );
    const verifies = !options.has("no-check-certificate");
    const start = `${verifies ? "ERROR" : "WARNING"}: The certificate of ‘${host}’`;
    const reason = problem === "expired" ? "has expired" : "doesn't have a known issuer";
    let text = problem === null ? "" : `${start} is not trusted.\n${start} ${reason}.\n`;
    if (!hasName) text += `The certificate's owner does not match hostname ‘${host}’\n`;
    return { status: verifies && text !== "" ? 5 : 0, text };
  } catch (error) {
    if (!(error instanceof SysError)) throw error;
    const reason = error.code === "ETIMEDOUT" ? "" : `GnuTLS: ${gnutlsError(error)}.\n`;
    return { status: 4, text: `${reason}Unable to establish SSL connection.\n` };
  }
}
