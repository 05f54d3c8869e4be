/** The shell text and the marks of steps. */
import { expect, test } from "vitest";
import {
  altering,
  block,
  commandsOf,
  confName,
  invocation,
  lastingUntil,
  onlyWaits,
  remedy,
  run,
  scriptOnly,
  setGateway,
  step,
  subshell,
  sysctl,
  tested,
  wait,
  waitUntil,
  withNames,
  withStandIn,
} from "../../../src/inspect/fix/remedy.ts";
import { CREATE, FAIL, RETRY, waiting } from "../../../src/inspect/fix/shell-function.ts";
import {
  absent,
  installed,
  newFile,
  orFail,
  polled,
  printed,
  printLines,
  stopUnless,
} from "../../../src/inspect/fix/shell-line.ts";

const READY = { line: "ready", failure: "Not ready." };

test.each([
  [newFile("key", "k", true), "(umask 077; set -C; key > k)"],
  [newFile(printLines(["a b"]), "k"), "(set -C; printf '%s\\n' 'a b' > k)"],
  [polled("ready", 5), "(n=0; until ready; do [ $((n+=1)) -le 3 ] || exit 1; sleep 2; done)"],
  [orFail(installed("wg")), "command -v wg >/dev/null || fail 'The plan needs the program wg. Install it.'"],
  [
    orFail(absent("f")),
    "test ! -e f || fail 'Only the cluster has the file f, which the plan would create.'",
  ],
  [stopUnless(printed("n", "yes", "No.")), '[ "<n>" = yes ] || { echo No. >&2; exit 1; }'],
  [
    subshell(invocation(waiting("up waits.", 9, "ready", "late"), "x"), [FAIL]),
    '(retry() { left=$1; shift; until "$@"; do [ $((left -= 2)) -ge 0 ] || return 1; sleep 2; done; }; up() { retry 9 ready || fail "late"; }; up x)',
  ],
  [confName("eth0.7", "forwarding"), "net.ipv4.conf.eth0/7.forwarding"],
  [confName(undefined, "forwarding", 6), "net.ipv6.conf.all.forwarding"],
])("writes %s", (line, expected) => {
  expect(line).toBe(expected);
});

test("a wait has a plain form unless its test calls functions", () => {
  expect(waitUntil("a", "x", { ...READY, plain: "look" })).toMatchObject([
    {
      kind: "condition",
      line: polled("ready", 300, "Not ready."),
      plain: "until look; do sleep 2; done",
      isSlow: false,
      code: { statements: ["ok() { ready; }", "retry 300 ok || fail 'Not ready.'"], uses: [FAIL, RETRY] },
    },
  ]);
  const code = { statements: ["retry 301 ready || fail 'Not ready.'"], uses: [FAIL, RETRY, CREATE] };
  expect(waitUntil("a", "x", { ...READY, uses: [CREATE] }, 301)).toMatchObject([
    { line: subshell(code), plain: null, isSlow: true, code },
  ]);
});

test("only a script needs a block that tests something", () => {
  expect([...tested("a", "x", FAIL), block("file", "a", "x", [])].map(({ plain }) => plain)).toEqual([
    null,
    undefined,
  ]);
});

test("a new name in a step and its stand-in stays one argument", () => {
  const [one] = withStandIn(run("route", "n", "", "ip", "eth0", 5), ["wg", "eth0"], "");
  const { line, standIn } = withNames(one, (word) => word.replace("eth0", "a;b"));
  expect([line, standIn?.line]).toEqual(["ip 'a;b' 5", "wg 'a;b'"]);
});

test("the marks of a step add up", () => {
  const steps = scriptOnly(
    altering("b", lastingUntil(["a"], run("route", "n", "", "ip", "10.0.0.0/8,x", 5))),
  );
  expect(steps).toMatchObject([
    { restsOn: ["a", "b"], alters: "b", needsScript: true, operands: ["ip", "10.0.0.0", "8", "x"] },
  ]);
});

test("the console runs the steps for gateways, hardware and time", () => {
  const all = remedy(
    setGateway("r", "tcp", "1s"),
    step("hardware", "r", "", "boot r"),
    wait(1),
    sysctl("r", "k", 1),
  );
  expect(commandsOf(all).map(({ machine }) => machine)).toEqual(["lab", "lab", "lab", "r"]);
  expect([all, remedy(wait(1))].map(onlyWaits)).toEqual([false, true]);
});
