/** Selects the HTTPS connections among the frames that the clients saw, each from its ClientHello on. */
import type { ClientFlow, IndexedFrame } from "../../engine/pcap/packet-index.ts";
import type { CommentedFrames } from "../../engine/trace/hop-comments.ts";
import { asciiText } from "../../host/ascii.ts";
import { HANDSHAKE, HEADER_BYTES } from "../../host/tls/connection.ts";
import { CLIENT_HELLO, PADDED_BYTES } from "../../host/tls/messages.ts";

const HELLO_START = [HANDSHAKE, 3, 1, PADDED_BYTES >> 8, PADDED_BYTES & 255, CLIENT_HELLO];
/** This many bytes of the record include the client's random number. */
const UNIQUE_BYTES = 43;

/** Identifies the ClientHello of a lab's HTTPS client at the end of a frame, or returns null. */
function helloIn(frame: Uint8Array): string | null {
  const at = frame.length - HEADER_BYTES - PADDED_BYTES;
  if (at < 0) return null;
  for (let i = 0; i < HELLO_START.length; i++) if (frame[at + i] !== HELLO_START[i]) return null;
  return asciiText(frame.subarray(at, at + UNIQUE_BYTES));
}

export class HttpsFrames {
  /** A TCP proxy repeats the ClientHello on a second connection, which is not selected. */
  private readonly hellos = new Set<string>();
  private readonly clients = new WeakSet<ClientFlow["client"]>();

  /** Must see all frames in order. */
  select({ frames, comments }: CommentedFrames): CommentedFrames {
    const isHttps = frames.map((frame) => this.selects(frame));
    return { frames: frames.filter((_, i) => isHttps[i]), comments: comments.filter((_, i) => isHttps[i]) };
  }

  /** Reports whether the connection of a flow has been selected. */
  has(flow: ClientFlow | null): boolean {
    return flow !== null && this.clients.has(flow.client);
  }

  private selects({ sighting, copy }: IndexedFrame): boolean {
    const { client } = copy!.packet.flow!;
    const hello = helloIn(sighting.data.bytes);
    if (hello !== null && !this.hellos.has(hello)) {
      this.hellos.add(hello);
      this.clients.add(client);
    }
    return this.clients.has(client);
  }
}
