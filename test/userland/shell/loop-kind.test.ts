import { expect, test } from "vitest";
import { loopKind, type OpenLoop } from "../../../src/userland/shell/exec/loop-kind.ts";
import { LoopProgress } from "../../../src/userland/shell/runtime/loop-progress.ts";
import { ShellState } from "../../../src/userland/shell/runtime/state.ts";
import { parseShell } from "../../../src/userland/shell/syntax/parser.ts";

test.each([
  ["until false; do sleep 1; done", "idle"],
  ["for ((;;)); do ping a; sleep 1; done", "endless"],
  ["while true; do ping a && break; done", "conditional"],
  ["while sleep 0.5; do wait; echo; printf a; date; true; :; done", "idle"],
  ["for (( ; ; )); do sleep 1; done", "idle"],
  ["while [ 1 ]; do echo; done", "endless"],
  ["for ((; i; )); do :; done", "conditional"],
  ["for ((; $i; )); do :; done", "conditional"],
  ["until true; do :; done", "conditional"],
  ["while true && ping a; do :; done", "conditional"],
  ["while grep true; do :; done", "conditional"],
  ...["exit", "return", "kill 1", "source a", ". a", "$run"].map((one) => [
    `while :; do ${one}; done`,
    "conditional",
  ]),
  ["while [ $i -lt 3 ]; do :; done", "conditional"],
  ...["while ((1))", "while truer", "until falsely", "until grep false", "for ((; $i ;))"].map((head) => [
    `${head}; do :; done`,
    "conditional",
  ]),
])("`%s` is %s", (text, kind) => {
  const [loop] = parseShell(text).lists[0].items[0].pipeline.commands;
  expect(loopKind(loop as OpenLoop, new ShellState([]))).toBe(kind);
});

test.each<[string, number, (i: number) => number[]]>([
  ["approaches its limit", 0, (i) => [i - 65_535]],
  ["stays", 10, () => [-3]],
  ["runs away", 10, (i) => [i]],
  ["steps over its limit", 8, (i) => [2 * i - 3]],
  ["is too slow for its limit", 10, (i) => [i - 1e9]],
  ["shares its line with a remainder", 0, (i) => [i % 2, i - 99]],
  ["is just fast enough in its last step", 0, (i) => [i - 1_000_009]],
  ["is the third on its line", 0, (i) => [0, 0, 99 - i]],
])("a counter that %s leaves %i of 10 iterations futile", (_, futile, differences) => {
  const progress = new LoopProgress();
  for (let i = 0; i < 10; i++) {
    progress.startIteration();
    for (const difference of differences(i)) progress.compare(1, "<", BigInt(difference));
  }
  expect(progress.futileIterations).toBe(futile);
});
