/** Checks that tshark decodes a control plane capture with the secrets embedded in the file. */

import { expect, it } from "vitest";
import { createLab } from "../../src/index.ts";
import { leaksIn, planted } from "../cli/planted.ts";
import { requires } from "../support/requires.ts";
import { withTshark } from "../support/tshark.ts";

const NODES = `---
seed: 3
segments:
  lan: { subnet: 192.168.200.0/24 }
machines:
  m1: { lan: 192.168.200.10, docker: true }
  m2: { lan: 192.168.200.11, docker: true }
---
\`\`\`console
lab$ capture start join
m1$ docker swarm init --advertise-addr 192.168.200.10
m1$ docker swarm join-token manager -q
<token>
m2$ docker swarm join --token <token> 192.168.200.10:2377
`;

const SOURCE = `${NODES}m1$ docker service create -d --name web -e GREETING=hello --constraint node.hostname==m2 whoami
lab$ wait 8s
lab$ capture stop
\`\`\`
`;

const ENCRYPTED = `${NODES}m1$ docker network create -d overlay --attachable --opt encrypted hidden
m1$ docker service create -d --name web --network hidden --constraint node.hostname==m2 whoami
lab$ wait 8s
m1$ docker run --rm --network hidden alpine wget -qO- web
...
lab$ capture stop
\`\`\`
`;

it("Wireshark decrypts the gRPC method names and a task's constraint", requires("tshark"), () => {
  withTshark({ "all.pcapng": createLab({ source: SOURCE }).capture("join").pcapng() }, (tshark) => {
    const paths = new Set(tshark("-T", "fields", "-e", "http2.headers.path").split(/[\s,]+/));
    for (const call of [
      "CA/GetRootCACertificate",
      "NodeCA/IssueNodeCertificate",
      "RaftMembership/Join",
      "Raft/StreamRaftMessage",
      "Dispatcher/Assignments",
      "Dispatcher/Heartbeat",
    ])
      expect(paths).toContain(`/docker.swarmkit.v1.${call}`);
    expect(tshark("-Y", 'http2 && frame contains "node.hostname"')).toBe("");
    expect(tshark("-Y", 'http2.data.data contains "node.hostname==m2"')).not.toBe("");
    expect(tshark("-Y", "_ws.malformed || tls.alert_message.desc > 0")).toBe("");
  });
});

const PLANTED = planted({
  lab: `${NODES}m2$ echo § | docker secret create --label a=§ word - && echo § | docker config create conf -
m2$ docker network create -d overlay --label a=§ back && docker node update --label-add a=§ m1
m2$ docker service create -d --name web --constraint node.hostname==m1 --network back --secret word --config conf -e A=§ -e B=é -e C= --label a=§ --container-label § --health-cmd 'true §' --log-driver json-file --log-opt tag=§ --mount type=volume,dst=/a,volume-label=a=§,volume-driver=local,volume-opt=o=§ --entrypoint sh alpine -c 'echo $A $B $(cat /run/secrets/word); sleep 1d' § 7
m2$ docker service create -d --name bad --restart-condition none alpine A=§
lab$ wait 40s
m2$ docker service logs --raw web
lab$ capture stop
\`\`\`
`,
})["lab"];

it(
  "the control plane has substitutes for the user's values, and tasks get the originals",
  requires("tshark"),
  () => {
    const [lab, second] = [PLANTED, PLANTED].map((source) => createLab({ source }));
    const bytes = lab.capture("join").pcapng();
    expect(Buffer.compare(second.capture("join").pcapng(), bytes)).toBe(0);
    expect(lab.shell("m2", "docker service logs --raw web").stdout).toBe("zq9x5w é zq9x0w\n");
    withTshark({ "all.pcapng": bytes }, (tshark) => {
      const hex = tshark("-T", "fields", "-e", "http2.data.data").replace(/[^\da-f]/g, "");
      const text = Buffer.from(hex, "hex").toString("latin1");
      expect(text).toContain("node.hostname==m1");
      // A=zq9x5w, after its length
      expect(text).toContain("\x08*******0");
      expect(leaksIn(text)).toEqual([]);
    });
  },
);

it(
  "a capture with latency and jitter has no malformed packets once segments are reordered",
  requires("tshark"),
  () => {
    const source = SOURCE.replace("/24 }", "/24, latency: 1ms, jitter: 500us }");
    withTshark({ "all.pcapng": createLab({ source }).capture("join").pcapng() }, (tshark) => {
      const inOrder = ["-o", "tcp.reassemble_out_of_order:TRUE"];
      expect(tshark("-Y", "_ws.malformed")).not.toBe("");
      expect(tshark(...inOrder, "-Y", "_ws.malformed")).toBe("");
      expect(tshark(...inOrder, "-Y", 'http2.headers.path contains "Heartbeat"')).not.toBe("");
    });
  },
);

it(
  "Wireshark decrypts the VXLAN traffic of an encrypted overlay with the exported ESP keys",
  requires("tshark"),
  () => {
    const capture = createLab({ source: ENCRYPTED }).capture("join");
    const keys = capture.espKeys();
    const key =
      /^"IPv4","192\.168\.200\.10","192\.168\.200\.11","0x(\w{8})","AES-GCM with 8 octet ICV \[RFC4106\]","0x\w{32}\1","NULL",""$/m;
    expect(keys).toMatch(key);
    withTshark({ "all.pcapng": capture.pcapng(), esp_sa: keys }, (tshark) => {
      const decode = ["-o", "esp.enable_encryption_decode:TRUE"];
      expect(tshark("-Y", "esp && vxlan")).toBe("");
      expect(tshark(...decode, "-Y", 'esp && vxlan && http contains "Hostname"')).not.toBe("");
      expect(tshark(...decode, "-Y", "esp && !vxlan && !icmp")).toBe("");
    });
  },
);
