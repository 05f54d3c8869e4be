/** Tests the text of trace records in frame comments. */
import { expect, test } from "vitest";
import { DROP } from "../../../src/engine/core/drop-reason.ts";
import {
  TRACE_DROP,
  TRACE_IPTUNNEL_ENCAP,
  TRACE_JUMP,
  TRACE_POLICY,
  TRACE_RULE,
} from "../../../src/engine/core/trace.ts";
import { traceLines, traceText } from "../../../src/engine/trace/comment.ts";
import {
  changesOf,
  changesText,
  joined,
  lossOf,
  lossText,
} from "../../../src/engine/trace/comment-summary.ts";

test("a comment lists rules, policies, encapsulation and drops once, and its summary starts with the drop", () => {
  const table = { name: "nat" };
  const rule = (name: string, text: string): unknown => ({ chain: { name, table }, text });
  const counters = { packets: 0, bytes: 0 };
  const record = (kind: number, a: number, b: number, ref: unknown) => ({ kind, a, b, ref, ...counters });
  const jump = rule("PREROUTING", "-m addrtype --dst-type LOCAL -j DOCKER-INGRESS");
  const dnat = rule("DOCKER-INGRESS", "-p tcp -m tcp --dport 8080 -j DNAT --to-destination 172.18.0.2:8080");
  const mark = rule("INPUT", "-d 10.0.0.5/32 -j MARK --set-xmark 0x100/0xffffffff");
  const lines = traceLines([
    record(TRACE_RULE, 1, TRACE_JUMP, jump),
    record(TRACE_RULE, 1, 0, dnat),
    record(TRACE_RULE, 2, 0, mark),
    record(TRACE_RULE, 2, 0, mark),
    record(TRACE_IPTUNNEL_ENCAP, 0x0a000007, 47, null),
    record(TRACE_POLICY, 0, 0, { name: "FORWARD", table: { name: "filter" } }),
    record(TRACE_DROP, DROP.NETFILTER_DROP, 0, { dev: null, dst: null, mtu: 0 }),
  ]);
  const loss = lossOf(lines, { machine: "gw", netns: "host", name: "eth0" }, false);
  expect(joined(lossText(loss), changesText(changesOf(lines, 0), "gw"))).toBe(
    "Dropped after gw/host/eth0 by filter FORWARD policy DROP; MARK 0x100, GRE to 10.0.0.7",
  );
  expect(traceText(lines).split("\n")).toEqual([
    "nat PREROUTING -> DOCKER-INGRESS #1 DNAT to 172.18.0.2:8080",
    "nat INPUT #2 MARK set 0x100",
    "gre encap to 10.0.0.7",
    "filter FORWARD policy DROP",
    "drop NETFILTER_DROP",
  ]);
});
