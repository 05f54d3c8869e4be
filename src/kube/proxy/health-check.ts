/** The server on a Service's healthCheckNodePort (pkg/proxy/healthcheck), which tells a load balancer about local endpoints. */

import { SEC } from "../../engine/sim/sim.ts";
import { formatRfc1123, wallTime } from "../../engine/sim/wall-clock.ts";
import { formatHead } from "../../host/http/http-message.ts";
import { type HttpHandler, serveHttp } from "../../host/http/http-server.ts";
import { Workers } from "../../host/http/workers.ts";
import type { Program } from "../../host/process.ts";
import { GO_BACKLOG, listenTcp } from "../../host/socket.ts";
import { SysError } from "../../util/errors.ts";
import type { ServicePort } from "./service-ports.ts";

/** Go's server has no timeouts by default. */
const PATIENCE_NS = 86_400 * SEC;

function handlerOf(portsOf: () => readonly ServicePort[]): HttpHandler {
  return {
    *handle({ keepAlive }, { machine }) {
      const ports = portsOf();
      const ready = ports
        .flatMap(({ endpoints }) => endpoints)
        .filter(({ isLocal, isReady }) => isLocal && isReady);
      const localEndpoints = new Set(ready.map(({ ip }) => ip)).size;
      const { namespace, name } = ports.at(0)?.service.metadata ?? {};
      const body = JSON.stringify(
        { service: { namespace, name }, localEndpoints, serviceProxyHealthy: true },
        null,
        "\t",
      );
      const head = formatHead(`HTTP/1.1 ${localEndpoints > 0 ? "200 OK" : "503 Service Unavailable"}`, [
        ["Content-Type", "application/json"],
        ["X-Content-Type-Options", "nosniff"],
        ["X-Load-Balancing-Endpoint-Weight", String(localEndpoints)],
        ["Date", formatRfc1123(wallTime(machine.kernel.sim))],
        ["Content-Length", String(body.length)],
        ["Connection", keepAlive ? "" : "close"],
      ]);
      return { head, body };
    },
    reject: () =>
      "HTTP/1.1 400 Bad Request\r\nContent-Type: text/plain; charset=utf-8\r\nConnection: close\r\n\r\n400 Bad Request",
    headerNs: PATIENCE_NS,
    bodyNs: PATIENCE_NS,
    idleNs: PATIENCE_NS,
  };
}

/** Returns the server. `portsOf` returns the current ports of its Service. It exits if its port is in use. */
export function healthCheckServer(
  address: number,
  port: number,
  portsOf: () => readonly ServicePort[],
): Program {
  const handler = handlerOf(portsOf);
  return function* (process) {
    const workers = new Workers();
    try {
      const listener = listenTcp(process, address, port, GO_BACKLOG);
      workers.accept(process, listener, (self, sk) => serveHttp(handler, self, sk));
      yield* workers.finished();
    } catch (error) {
      if (!(error instanceof SysError)) throw error;
    } finally {
      workers.killAll();
    }
    return 1;
  };
}
