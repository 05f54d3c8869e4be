/** The receive window during a download must match the one recorded on Linux 6.12. */
import { expect, test } from "vitest";
import { readCapture } from "../../../src/engine/pcap/read-capture.ts";
import { ETH_HLEN } from "../../../src/engine/wire/ethernet.ts";
import { IP_HLEN } from "../../../src/engine/wire/ipv4.ts";
import { tcpAckSeq, tcpSeq, tcpWindow } from "../../../src/engine/wire/tcp.ts";
import { createLab } from "../../../src/index.ts";

const SOURCE = `---
seed: 1
profile: docker-28
segments:
  lan: { subnet: 10.0.2.0/24, latency: 200us, mtu: 1424 }
machines:
  client: { lan: 10.0.2.6 }
  server: { lan: 10.0.2.3, docker: true }
images:
  whoami: { http: 80 }
---
\`\`\`
server$ docker run -d --network host whoami
lab$ capture start download
client$ curl -s 'http://10.0.2.3/data?size=20000' | wc -c
lab$ capture stop download
\`\`\`
`;

/**
 * Acknowledgment number and window field of the client's segments until curl's next read (S08-encrypted,
 * 11-ping-curl-sizes, ctr-eb.1).
 */
const RECORDED = [
  [1, 509],
  [1, 509],
  [102, 509],
  [1474, 523],
  [2846, 545],
  [4218, 566],
  [5590, 566],
  [6962, 556],
  [8334, 546],
  [9706, 536],
  [11078, 526],
  [12450, 516],
];

test("the window follows the memory use of full-sized segments", () => {
  const lab = createLab({ source: SOURCE });
  const { frames } = readCapture(lab.capture("download").pcap("client__host__eth0.pcap"), "eth0");
  const tcp = ETH_HLEN + IP_HLEN;
  const views = frames
    .map(({ bytes }) => new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength))
    .filter((view) => view.getUint16(12) === 0x0800);
  const client = views[0].getInt32(ETH_HLEN + 12);
  const [fromClient, fromServer] = [true, false].map((is) =>
    views.filter((view) => (view.getInt32(ETH_HLEN + 12) === client) === is),
  );
  const first = tcpSeq(fromServer[0], tcp);
  const offered = fromClient
    .slice(1)
    .map((view) => [(tcpAckSeq(view, tcp) - first) | 0, tcpWindow(view, tcp)]);
  expect(offered.slice(0, RECORDED.length)).toEqual(RECORDED);
});
