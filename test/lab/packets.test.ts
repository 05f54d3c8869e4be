/** The packet API on labs with Docker. */
import { expect, test } from "vitest";
import { createLab, ip, tcp, udp } from "../../src/index.ts";
import "../../src/vitest.ts";

const topology = {
  segments: { lan: { subnet: "10.9.0.0/24" } },
  machines: { n1: { lan: "10.9.0.10", docker: true }, client: { lan: "10.9.0.99" } },
};
const syn = (sport: number) => ip({ dst: "10.9.0.10" }, tcp({ sport, dport: 8080, flags: "S" }));

test.each(["docker-20.10", "docker-28"])(
  "a SYN crosses the ingress path, and a rule can stop it (%s)",
  (profile) => {
    const lab = createLab({ seed: 1, topology, profile });
    lab.shell("n1", "docker swarm init");
    lab.shell("n1", "docker service create --name web -p 8080:80 whoami");
    const journey = lab.at("client").send(syn(40000));
    expect(journey.hops.map(({ netns }) => netns)).toEqual([
      "host",
      "host",
      "ingress_sbox",
      "ovl-ingress",
      "ctr-web.1",
    ]);
    expect(journey).toArriveAt("n1/ctr-web.1", { dport: 80 });
    expect(journey.hops[1].after.dst).toBe("172.18.0.2");
    expect(journey.replies[0]).toArriveAt("client", { src: "10.9.0.10", sport: 8080 });
    expect(lab.at("n1").conntrack({ dport: 8080 })).toHaveLength(1);

    lab.at("n1").iptables.insert("DOCKER-USER", "-p tcp --dport 8080 -j DROP");
    expect(lab.at("client").send(syn(40001))).toBeDropped({ chain: "DOCKER-USER", rule: 1 });
    expect(lab.shell("n1", "iptables -S DOCKER-USER").stdout).toContain("--dport 8080 -j DROP");
  },
);

test("the matchers know the marks and chains of nftables", () => {
  const lab = createLab({ topology });
  lab.shell(
    "client",
    "nft 'add table ip own; add chain ip own idle; add chain ip own out { type filter hook output priority 0; }; add rule ip own out meta mark set 5'",
  );
  const journey = lab.at("client").send(syn(1));
  expect(journey).toPassThrough("client", { mark: 5 });
  expect(journey).not.toBeDropped({ table: "own", chain: "idle" });
});

test("a container's UDP reply is part of the journey", () => {
  const lab = createLab({ topology: { ...topology, images: { echo: { "udp-echo": 7 } } } });
  lab.shell("n1", "docker run -d -p 7:7/udp echo; sleep 1");
  expect(lab.at("client").send(ip({ dst: "10.9.0.10" }, udp({ dport: 7 }, "hi"))).replies[0]).toArriveAt(
    "client",
  );
});

test("a handle stays valid when its machine restarts, and a frozen machine sends nothing", () => {
  const lab = createLab({ topology });
  const client = lab.at("client");
  for (const command of ["crash client", "boot client"]) lab.shell("lab", command);
  expect(client.send(syn(1))).toBeDropped({ at: "n1", reason: "NO_SOCKET" });
  lab.shell("lab", "freeze client");
  expect(() => client.send(syn(1))).toThrow("client: the machine is frozen");
});

test.each([
  [
    { ...topology, machines: { n1: { lan: "10.8.0.1" } } },
    "createLab: topology.machines.n1.lan: 10.8.0.1 is outside segment `lan`",
  ],
  [
    { ...topology, segments: { lan: { subnet: "10.9.0.0/24", latncy: "1ms" } } },
    "topology.segments.lan.latncy: unknown key `latncy`; did you mean `latency`?",
  ],
])("an error in a topology names its key (%#)", (wrong, message) => {
  expect(() => createLab({ topology: wrong })).toThrow(message);
});
