/**
 * The dockerd log lines of agents and managers that lose contact (swarmkit agent/agent.go, etcd
 * raft/raft.go).
 */
import { expect, test } from "vitest";
import { createLab } from "../../src/index.ts";
import { managerLab } from "./manager-lab.ts";

const SOURCE = `---
seed: 1
segments:
  lan: { subnet: 10.1.0.0/24 }
machines:
  n1: { lan: 10.1.0.11, docker: true }
  n2: { lan: 10.1.0.12, docker: true }
---
`;

test("a worker logs failed sessions with growing backoff while its manager is unreachable", () => {
  const lab = createLab({ source: SOURCE });
  lab.shell("n1", "docker swarm init");
  const token = lab.shell("n1", "docker swarm join-token worker -q").stdout.trim();
  lab.shell("n2", `docker swarm join --token ${token} 10.1.0.11:2377`);
  lab.shell("lab", "wait 5s");
  const agent = (): string[] => {
    const { stdout } = lab.shell("n2", "journalctl -u docker -o cat -g module=node/agent");
    return stdout
      .split("\n")
      .slice(0, -1)
      .map((line) => line.replace(/^time="[^"]*" /, "").replace(/\b[0-9a-z]{25}\b/g, "ID"));
  };
  const own = "module=node/agent node.id=ID";
  expect(agent()).toEqual([
    `level=info msg="manager selected by agent for new session: { 10.1.0.11:2377}" ${own}`,
    `level=info msg="waiting 0s before registering session" ${own}`,
  ]);
  lab.shell("n1", "iptables -A INPUT -p tcp --dport 2377 -j REJECT --reject-with tcp-reset");
  lab.shell("lab", "wait 20s");
  const dial = "transport: Error while dialing dial tcp 10.1.0.11:2377: connect: connection refused";
  const error = `rpc error: code = Unavailable desc = connection error: desc = \\"${dial}\\"`;
  const selected = `level=info msg="manager selected by agent for new session: {ID 10.1.0.11:2377}" ${own}`;
  const waiting = `level=info msg="waiting Nms before registering session" ${own}`;
  const lines = agent().map((line) => line.replace(/waiting [\d.]+ms/, "waiting Nms"));
  expect(lines.slice(2, 9)).toEqual([
    `level=error msg="agent: session failed" backoff=100ms error="rpc error: code = Unavailable desc = transport is closing" ${own}`,
    selected,
    waiting,
    `level=error msg="agent: session failed" backoff=300ms error="${error}" ${own}`,
    selected,
    waiting,
    `level=error msg="agent: session failed" backoff=700ms error="${error}" ${own}`,
  ]);
});

test("the agent of a follower keeps its session", () => {
  const lab = createLab({ source: SOURCE });
  lab.shell("n1", "docker swarm init");
  const token = lab.shell("n1", "docker swarm join-token manager -q").stdout.trim();
  lab.shell("n2", `docker swarm join --token ${token} 10.1.0.11:2377`);
  lab.shell("lab", "wait 60s");
  const { stdout } = lab.shell("n2", "journalctl -u docker -o cat -g 'agent' | grep -c 'for new session'");
  expect(stdout).toBe("1\n");
});

test("managers log a leader election and the unreachable peer", () => {
  const lab = managerLab(3);
  lab.shell("lab", "crash m1");
  lab.shell("lab", "wait 25s");
  const ids: string[] = [];
  const nameOf = (id: string): string => {
    if (!ids.includes(id)) ids.push(id);
    return "ABC"[ids.indexOf(id)];
  };
  const log = (machine: string): string =>
    lab
      .shell(machine, "journalctl -u docker -o cat -g 'module=raft|receiving response'")
      .stdout.replace(/^time="[^"]*" level=/gm, "")
      .replace(/ module=raft node\.id=\w{25}$/gm, "")
      .replace(/\b[0-9a-f]{13,16}\b/g, nameOf);
  const text = [log("m2"), log("m3")].join("\n");
  expect(text).toContain("became leader at term 3");
  expect(text).toMatchInlineSnapshot(`
    "info msg="A became follower at term 0"
    info msg="newRaft A [peers: [], term: 0, commit: 0, applied: 0, lastindex: 0, lastterm: 0]"
    info msg="A became follower at term 1"
    info msg="A [term: 1] received a MsgApp message with higher term from B [term: 2]"
    info msg="A became follower at term 2"
    info msg="raft.node: A elected leader B at term 2"
    info msg="A is starting a new election at term 2"
    info msg="A became candidate at term 3"
    info msg="A received MsgVoteResp from A at term 3"
    info msg="A [logterm: 2, index: 13] sent MsgVote request to B at term 3"
    info msg="A [logterm: 2, index: 13] sent MsgVote request to C at term 3"
    info msg="raft.node: A lost leader B at term 3"
    info msg="A received MsgVoteResp from C at term 3"
    info msg="A [quorum:2] has received 2 MsgVoteResp votes and 0 vote rejections"
    info msg="A became leader at term 3"
    info msg="raft.node: A elected leader A at term 3"
    error msg="error receiving response" error="rpc error: code = DeadlineExceeded desc = context deadline exceeded"
    error msg="error receiving response" error="rpc error: code = DeadlineExceeded desc = context deadline exceeded"
    error msg="error receiving response" error="rpc error: code = DeadlineExceeded desc = context deadline exceeded"
    error msg="error receiving response" error="rpc error: code = DeadlineExceeded desc = context deadline exceeded"
    error msg="error receiving response" error="rpc error: code = DeadlineExceeded desc = context deadline exceeded"

    info msg="C became follower at term 0"
    info msg="newRaft C [peers: [], term: 0, commit: 0, applied: 0, lastindex: 0, lastterm: 0]"
    info msg="C became follower at term 1"
    info msg="C [term: 1] received a MsgApp message with higher term from B [term: 2]"
    info msg="C became follower at term 2"
    info msg="raft.node: C elected leader B at term 2"
    info msg="C [term: 2] received a MsgVote message with higher term from A [term: 3]"
    info msg="C became follower at term 3"
    info msg="C [logterm: 2, index: 13, vote: 0] cast MsgVote for A [logterm: 2, index: 13] at term 3"
    info msg="raft.node: C lost leader B at term 3"
    info msg="raft.node: C elected leader A at term 3"
    "
  `);
});
