import { expect, test } from "vitest";

import {
  variableWith,
  withInsertion,
  withoutVariable,
  withReplacement,
  wordChanges,
} from "../../../src/repair/lines/word-edits.ts";

test.each([
  ["--dport 81", "--dport 80", 'P="81" # 81', ['P="80" # 81']],
  ["--dport 81", "--dport 80", "x 8181 8 1 $81", []],
  ["--dport 81", "--dport 80", "x 81 a:81", ["x 80 a:81", "x 81 a:80", "x 80 a:80"]],
  ["-d 10.1.0.5/32", "-d 10.2.0.5/32", "NET=10.1.0", ["NET=10.2.0"]],
  ["-d 10.1.0.5/32", "-d 10.1.0.6/32", "x $NET.5 10.1.0", ["x $NET.6 10.1.0"]],
  ["mark 0x10", "mark 0xa", "M=16 N=0x010", ["M=10 N=0x010", "M=16 N=0xa"]],
  ["-p udp -m udp", "-p tcp -m tcp", "x -p UDP", ["x -p TCP"]],
  ["a -s b", "a -d b", "x --source b", ["x -d b"]],
  ["a ! -s b", "a -s b", "x ! -s $B", ["x -s $B"]],
  ["a -o b", "a ! -o b", "x -o $B", ["x ! -o $B", "x -o $B !"]],
  ["state NEW -j", "state NEW,RELATED -j", "S=NEW", ["S=NEW,RELATED"]],
  ["lookup 7", "lookup main", "T=07", []],
  ["-i veth1", "-i veth", "N=1", []],
  ["-i veth1", "-i wlan2", "N=1", []],
])("from `%s` to `%s`, the line `%s` becomes %j", (present, working, line, expected) => {
  const changes = wordChanges(present, working);
  expect(changes.flatMap((one) => [...withReplacement(line, one), ...withInsertion(line, one)])).toEqual(
    expected,
  );
});

test("another variable can take the place of each one", () => {
  expect(
    ["export A='1' # x", "define B = 1", "C=12", "x D=1"].map((line) => variableWith(line, "1")),
  ).toEqual(["$A", "$B", undefined, undefined]);
  expect(withoutVariable('x "$1" $A $B', "$A")).toEqual(['x "$A" $A $B', 'x "$1" $A $A']);
});
