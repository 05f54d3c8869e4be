/** coturn's RFC 5780 client and server, in real network namespaces, classify the emulated gateways. */
import { afterAll, beforeAll, describe, test } from "vitest";
import { type RealHost, RealLab } from "../../support/real-lab.ts";
import { requires } from "../../support/requires.ts";

const [SERVER, ALTERNATE] = ["203.0.113.200", "203.0.113.201"];
const TERMS = {
  any: "Endpoint Independent",
  address: "Address Dependent",
  port: "Address and Port Dependent",
};
const KINDS = ["any", "address", "port"] as const;
const PAIRS = KINDS.flatMap((mapping) => KINDS.map((filtering) => ({ mapping, filtering })));
const pairKeys = ({ mapping, filtering }: (typeof PAIRS)[number]) =>
  `{ mapping: ${mapping}, filtering: ${filtering} }`;
const [SHORT_LIVED, LONG_LIVED] = ["{ like: cgnat, udp: 1s }", "{ like: cgnat, udp: 60s }"];
const [HAIRPIN, NO_HAIRPIN] = ["{ like: cgnat, hairpin: true }", "{ like: cgnat, hairpin: false }"];
/** Each gateway has an inside segment of its own, so that the clients can wait for their timeouts together. */
const GATEWAYS = [...PAIRS.map(pairKeys), "linux", SHORT_LIVED, LONG_LIVED, HAIRPIN, NO_HAIRPIN];

const LAB_FILE = `---
segments:
  net: { subnet: 203.0.113.0/24 }
${GATEWAYS.map((_, i) => `  lan${i}: { subnet: 10.${i}.0.0/24 }`).join("\n")}
machines:
${GATEWAYS.map((nat, i) => `  gw${i}: { lan${i}: 10.${i}.0.1, net: 203.0.113.${10 + i}, nat: ${nat} }`).join("\n")}
---
`;

describe(
  "turnutils_natdiscovery",
  requires("tap", "turnutils_natdiscovery", "turnserver", "ss", "coreutils"),
  () => {
    let lab: RealLab;
    const clients = new Map<string, RealHost>();
    const discover = async (nat: string, options: string): Promise<string> =>
      (await clients.get(nat)!.run(`turnutils_natdiscovery ${options} ${SERVER}`)).stdout;

    beforeAll(async () => {
      lab = RealLab.start(LAB_FILE);
      const server = await lab.addHost(`net=${SERVER}`);
      await server.run(`ip address add ${ALTERNATE}/24 dev eth0`);
      // -n ignores the packaged configuration, which turns RFC 5780 off.
      const options = "-n --stun-only --no-cli --no-tcp --no-tls --no-dtls -m 1 -l /dev/null --simple-log";
      server.start(`exec turnserver ${options} --pidfile= --userdb=:memory: -L ${SERVER} -L ${ALTERNATE}`);
      for (const [i, nat] of GATEWAYS.entries()) clients.set(nat, await lab.addHost(`lan${i}=10.${i}.0.2`));
      await server.run(`until [ "$(ss -Hlun src ${ALTERNATE}:3479)" ]; do sleep 0.1; done`);
    }, 120_000);
    afterAll(() => lab.close());

    test.concurrent("finds all nine pairs of mapping and filtering", async ({ expect }) => {
      const outputs = await Promise.all(PAIRS.map((pair) => discover(pairKeys(pair), "-m -f")));
      expect(outputs.map((text) => text.match(/NAT with .*!/g))).toEqual(
        PAIRS.map(({ mapping, filtering }) => [
          `NAT with ${TERMS[mapping]} Mapping!`,
          `NAT with ${TERMS[filtering]} Filtering!`,
        ]),
      );
    });

    test.concurrent("classifies `linux` as it does a real router with MASQUERADE", async ({ expect }) => {
      expect((await discover("linux", "-m -f")).match(/NAT with .*!/g)).toEqual([
        `NAT with ${TERMS.any} Mapping!`,
        `NAT with ${TERMS.port} Filtering!`,
      ]);
    });

    test.concurrent("gets its hairpin request back only with `hairpin`", async ({ expect }) => {
      const outputs = await Promise.all([HAIRPIN, NO_HAIRPIN].map((nat) => discover(nat, "-H")));
      expect(outputs.map((text) => /Received a request|STUN receive timeout/.exec(text)?.[0])).toEqual([
        "Received a request",
        "STUN receive timeout",
      ]);
    });

    test.concurrent("loses a mapping that was idle for longer than `udp`", async ({ expect }) => {
      const outputs = await Promise.all([LONG_LIVED, SHORT_LIVED].map((nat) => discover(nat, "-t -T 4")));
      expect(
        outputs.map((text) => [text.match(/RFC 5780 response/g)?.length, /receive timeout/.test(text)]),
      ).toEqual([
        [2, false],
        [1, true],
      ]);
    });
  },
);
