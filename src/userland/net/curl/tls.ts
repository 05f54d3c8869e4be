/** curl's TLS handshake, with the -v output and the errors of its OpenSSL backend. */
import { MS } from "../../../engine/sim/sim.ts";
import type { TcpSock } from "../../../engine/tcp/tcp-sock.ts";
import type { Coroutine } from "../../../host/process.ts";
import { CertificateError, startTls, type TlsPeer } from "../../../host/tls/client.ts";
import { CA_BUNDLE } from "../../../host/tls/pki.ts";
import { CIPHER_SUITE, HTTP_1_1, TlsError, tlsOf } from "../../../host/tls/session.ts";
import { CHAIN_PROBLEMS, certificatesIn, matchingName } from "../../../host/tls/trust.ts";
import { SysError, strerror } from "../../../util/errors.ts";
import type { ToolContext } from "../../command/tool.ts";
import { timeText } from "../../text/openssl/certificate-text.ts";
import { opensslError, systemRoots } from "../tls-client.ts";
import type { CurlArgs } from "./args.ts";
import type { Url } from "./request.ts";
import type { Transfer } from "./write-out.ts";

type Failure = readonly [status: number, message: string];

interface Attempt {
  readonly args: CurlArgs;
  readonly context: ToolContext;
  /** The absolute times in ns at which `--max-time` and `--connect-timeout` expire. */
  readonly overall: number;
  readonly limit: number;
  /** Prints a line of -v. */
  info(text: string): void;
}

const NOT_VERIFIED = 60;

/** Returns the text that follows the error message of an exit status. */
export const adviceFor = (status: number): string =>
  status !== NOT_VERIFIED
    ? ""
    : `More details here: https://curl.se/docs/sslcerts.html

curl failed to verify the legitimacy of the server and therefore could not
establish a secure connection to it. To learn more about this situation and
how to fix it, please visit the web page mentioned above.
`;

const message = (direction: "IN" | "OUT", name: string): string =>
  `TLSv1.3 (${direction}), TLS handshake, ${name}:`;

/** Runs the handshake. Returns null if it succeeds. */
export function* secure(
  sk: TcpSock,
  { host, port }: Url,
  transfer: Transfer,
  attempt: Attempt,
): Coroutine<Failure | null> {
  const { args, context, overall, limit, info } = attempt;
  const { sim } = sk.ns.kernel;
  const file =
    args.caFile || context.env?.get("CURL_CA_BUNDLE") || context.env?.get("SSL_CERT_FILE") || CA_BUNDLE;
  const given = file === CA_BUNDLE ? [] : certificatesIn(context.files.get(file));
  transfer.verifyResult = 1;
  info(`ALPN: offers ${HTTP_1_1}`);
  info(message("OUT", "Client hello (1)"));
  if (!args.insecure) {
    if (given.length === 0 && file !== CA_BUNDLE) return [77, `error setting certificate file: ${file}`];
    info(` CAfile: ${file}`);
    info(" CApath: /etc/ssl/certs");
  }
  // Debian's curl has a CApath, so --cacert adds to the system's certificates.
  const options = { host, verifies: !args.insecure, roots: [...given, ...systemRoots(context)] };
  try {
    const peer = yield* startTls(context.process, sk, options, Math.min(overall, limit));
    transfer.handshakeNs = sim.now - transfer.startNs;
    return report(sk, host, peer, transfer, attempt);
  } catch (error) {
    if (!(error instanceof SysError)) throw error;
    // This release records the time of the TCP handshake only when TLS is up.
    transfer.connectNs = 0;
    if (error instanceof CertificateError) return report(sk, host, error.peer, transfer, attempt);
    if (sim.now >= overall)
      return [28, `Connection timed out after ${Math.floor((sim.now - transfer.startNs) / MS)} milliseconds`];
    if (sim.now >= limit) return [28, "SSL connection timeout"];
    if (!(error instanceof TlsError)) return [35, `Recv failure: ${strerror(error.code)}`];
    if (error.reason === "closed")
      return [35, `OpenSSL SSL_connect: SSL_ERROR_SYSCALL in connection to ${host}:${port} `];
    return [35, `OpenSSL/3.0.19: ${opensslError(error)}`];
  }
}

/** Prints the handshake and the certificate. Returns the failure if curl rejects it. */
function report(
  sk: TcpSock,
  host: string,
  { chain, problem, hasName }: TlsPeer,
  transfer: Transfer,
  { args, info }: Attempt,
): Failure | null {
  const [{ subject, issuer, fromNs, untilNs, names, hasAltNames }] = chain;
  const { code, text } = problem === null ? { code: 0, text: "" } : CHAIN_PROBLEMS[problem];
  for (const name of ["Server hello (2)", "Encrypted Extensions (8)", "Certificate (11)"])
    info(message("IN", name));
  if (problem !== null && !args.insecure) {
    transfer.verifyResult = code;
    info(
      `TLSv1.3 (OUT), TLS alert, ${problem === "expired" ? "certificate expired (557)" : "unknown CA (560)"}:`,
    );
    return [NOT_VERIFIED, `SSL certificate problem: ${text}`];
  }
  const { protocol } = tlsOf(sk)!.connection;
  transfer.certificates = chain;
  info(message("IN", "CERT verify (15)"));
  info(message("IN", "Finished (20)"));
  info("TLSv1.3 (OUT), TLS change cipher, Change cipher spec (1):");
  info(message("OUT", "Finished (20)"));
  info(`SSL connection using TLSv1.3 / ${CIPHER_SUITE}`);
  info(
    `ALPN: server ${protocol === "" ? "did not agree on a protocol. Uses default." : `accepted ${protocol}`}`,
  );
  info("Server certificate:");
  info(` subject: ${subject}`);
  info(` start date: ${timeText(fromNs)}`);
  info(` expire date: ${timeText(untilNs)}`);
  if (!args.insecure && !hasName) {
    if (!hasAltNames)
      return [
        NOT_VERIFIED,
        `SSL: certificate subject name '${names[0] ?? ""}' does not match target host name '${host}'`,
      ];
    info(` subjectAltName does not match ${host}`);
    return [NOT_VERIFIED, `SSL: no alternative certificate subject name matches target host name '${host}'`];
  }
  const matched = matchingName(names, host);
  if (!args.insecure)
    info(
      hasAltNames
        ? ` subjectAltName: host "${host}" matched cert's "${matched}"`
        : ` common name: ${matched} (matched)`,
    );
  info(` issuer: ${issuer}`);
  info(
    ` SSL certificate verify ${problem === null ? "ok" : `result: ${text} (${code}), continuing anyway`}.`,
  );
  info(`using HTTP/1.${protocol === "" ? "x" : "1"}`);
  transfer.verifyResult = code;
  return null;
}
