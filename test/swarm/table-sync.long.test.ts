/** Gossip bulk syncs that exceed the socket buffer, as in a swarm of a hundred nodes. */
import { expect, it } from "vitest";
import { MIB } from "../../src/engine/core/snmp.ts";
import { parseIp4 } from "../../src/engine/wire/address.ts";
import type { Lab } from "../../src/lab/lab.ts";
import { dockerdOf } from "../../src/swarm/dockerd/dockerd.ts";
import { ClusterLog } from "../../src/swarm/gossip/cluster-log.ts";
import { encodeNetworkEvent } from "../../src/swarm/gossip/db-messages.ts";
import { GossipDb } from "../../src/swarm/gossip/gossip-db.ts";
import { TableSync } from "../../src/swarm/gossip/table-sync.ts";
import type { TableEvent } from "../../src/swarm/network/network-db.ts";
import { DOCKER_20_10 } from "../../src/swarm/profile/docker-20-10.ts";
import { DOCKER_29, DOCKER_29_8_0 } from "../../src/swarm/profile/docker-29.ts";
import type { Profile } from "../../src/swarm/profile/profile.ts";
import { Prng } from "../../src/util/prng.ts";
import { docker, formSwarm, SEC, swarmLab } from "./swarm-lab.ts";

const RECORDS = 1000;

/** Creates two gossip nodes and tracks the records that each has received from the other. */
function pair(lab: Lab, { gossip }: Profile = DOCKER_29) {
  return ["swarm-manager", "swarm-worker1"].map((name, i) => {
    const { daemon } = dockerdOf(lab.machine(name))!;
    const seen = new Set<string>();
    const watcher = {
      tableEvent: ({ kind, key }: Pick<TableEvent, "kind" | "key">): void => {
        if (kind === "delete") seen.delete(key);
        else seen.add(key);
      },
    };
    const ip = parseIp4(`192.168.200.${10 + i}`)!;
    const db = new GossipDb(daemon, new Prng(1, name), ip, watcher, undefined, gossip);
    db.setKeys([new Uint8Array(16).fill(7)]);
    return { daemon, db, seen, ip };
  });
}

it("a node that joins a network receives all its records at once", () => {
  const lab = swarmLab();
  const [first, second] = pair(lab);
  first.db.start(null);
  first.daemon.go(() => first.db.joinNetwork("ingress"));
  lab.wait(SEC / 10);
  const keys = new Prng(1, "keys");
  for (let i = 0; i < RECORDS; i++)
    first.db.create("overlay_peer_table", "ingress", keys.hex(64), {
      endpointIp: i,
      prefixLen: 16,
      tunnelIp: 1,
    });
  second.db.start(() => [first.ip]);
  second.daemon.go(() => second.db.joinNetwork("ingress"));
  lab.wait(SEC);
  expect(second.seen.size).toBe(RECORDS);
});

it.each([
  ["Docker 29 learns again", DOCKER_29, ["a"]],
  ["Docker 20.10 loses", DOCKER_20_10, []],
])("after a stale leave event, %s the records of a node that has rejoined", (_, profile, left) => {
  const lab = swarmLab();
  const [first, second] = pair(lab, profile);
  const join = ({ daemon, db }: typeof first): void => void daemon.go(() => db.joinNetwork("net"));
  first.db.start(null);
  join(first);
  lab.wait(SEC / 10);
  second.db.start(() => [first.ip]);
  join(second);
  lab.wait(SEC);
  first.db.leaveNetwork("net");
  const [leave] = first.db.attachments.events;
  join(first);
  first.db.create("overlay_peer_table", "net", "a", { endpointIp: 1, prefixLen: 16, tunnelIp: 1 });
  lab.wait(SEC / 100);
  expect([...second.seen]).toEqual(["a"]);
  second.db.notifyMessage(encodeNetworkEvent(leave));
  expect([...second.seen]).toEqual([]);
  lab.wait(61 * SEC);
  expect([...second.seen]).toEqual(left);
});

/** Starts two nodes on one network. The first has the record "a". */
function joinedPair(profile: Profile) {
  const lab = swarmLab();
  const [first, second] = pair(lab, profile);
  first.db.start(null);
  first.daemon.go(() => first.db.joinNetwork("net"));
  lab.wait(SEC / 10);
  second.db.start(() => [first.ip]);
  second.daemon.go(() => second.db.joinNetwork("net"));
  lab.wait(SEC);
  first.db.create("overlay_peer_table", "net", "a", { endpointIp: 1, prefixLen: 16, tunnelIp: 1 });
  lab.wait(5 * SEC);
  return { lab, first, second };
}

it.each([
  ["29.7 deletes", DOCKER_29, []],
  ["29.8 restores", DOCKER_29_8_0, ["a"]],
])("Docker %s the records of a node that failed briefly", (_, profile, restored) => {
  const { first, second } = joinedPair(profile);
  const member = second.db.members.members.get(first.db.nodeName)!;
  second.db.notifyLeave(member);
  expect([...second.seen]).toEqual([]);
  second.db.notifyJoin(member);
  expect([...second.seen]).toEqual(restored);
});

it.each([
  ["29.7 rejects", DOCKER_29, []],
  ["29.8 accepts", DOCKER_29_8_0, ["a"]],
])("Docker %s the bulk sync of a node whose attachment it has missed", (_, profile, accepted) => {
  const { lab, first, second } = joinedPair(profile);
  second.db.forgetNode(first.db.nodeName);
  second.db.admitNode(first.db.nodeName);
  const tables = new TableSync(first.db, first.daemon, new ClusterLog(first.daemon, first.db.nodeName));
  first.daemon.go(() => tables.send(second.ip, ["net"], false));
  lab.wait(SEC / 10);
  expect([...second.seen]).toEqual(accepted);
});

it("gossip about many tasks needs no IP fragmentation", () => {
  const lab = swarmLab();
  formSwarm(lab);
  docker(lab, "swarm-manager", "service create -d --name web -p 8080:80 --replicas 60 whoami");
  lab.wait(10 * SEC);
  const { mib } = lab.machine("swarm-manager").hostNs;
  expect(mib[MIB.UdpOutDatagrams]).toBeGreaterThan(100);
  expect(mib[MIB.IpFragCreates]).toBe(0);
});
