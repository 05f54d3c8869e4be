/**
 * Opens connections to a server of its own, one by one, and prints how many succeed before the first that fails. The
 * arguments are the address, the largest number, and `close` or `keep`.
 */
import { once } from "node:events";
import { connect, createServer } from "node:net";

const PATIENCE_MS = 900;
const [host, limit, mode] = process.argv.slice(2);

await once(createServer((socket) => socket.resume()).listen(80, host), "listening");
let count = 0;
for (; count < Number(limit); count++) {
  const client = connect({ host, port: 80 });
  const opened = await once(client, "connect", { signal: AbortSignal.timeout(PATIENCE_MS) }).catch(
    () => null,
  );
  if (opened === null) break;
  if (mode === "close") await once(client.end().resume(), "close");
}
process.stdout.write(`${count}`, () => process.exit());
