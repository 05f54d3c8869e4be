/** The trace of a script's packet cites the line of the rule that drops it. */
import { expect, test } from "vitest";
import { conversationLines } from "../../../src/analysis/trace/conversation-text.ts";
import { traceLines } from "../../../src/engine/trace/comment.ts";
import { conversations } from "../../../src/engine/trace/conversations.ts";
import { packetPaths } from "../../../src/engine/trace/packet-paths.ts";
import { boundedCapture } from "../../../src/lab/live/bounded-capture.ts";
import { runScript } from "./scripts.ts";

const chain = (body: string): string =>
  `nft 'table ip t { chain c { type filter hook input priority 0; ${body}; }; }'`;

test.each(["iptables -A INPUT -j DROP", chain("drop"), chain("policy drop")])("%s", (command) => {
  const { live } = runScript(`true\n${command}`);
  const { recorder } = boundedCapture(live.lab, "ping", 9);
  live.shell("host", "ping -c1 -W1 127.0.0.1");
  const paths = packetPaths(recorder);
  const lines = traceLines(paths[0].trace.records).map(({ text }) => text);
  expect(lines[1]).toContain(command.includes("policy") ? "policy DROP" : "#1 DROP (up.sh:2)");
  expect(lines).toMatchSnapshot();
  expect(
    conversationLines(conversations(paths)[0], { dim: String, bad: (text) => `!${text}` }),
  ).toMatchSnapshot();
});
