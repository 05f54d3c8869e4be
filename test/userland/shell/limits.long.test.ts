/** Unbounded shell input either hits a named limit or finishes as quickly as on a real machine. */
import { expect, test } from "vitest";
import { createLab } from "../../../src/index.ts";
import { LinearRegExp } from "../../../src/userland/text/linear-regex.ts";

const source = "---\nsegments: { lan: { subnet: 10.1.0.0/24 } }\nmachines: { a: { lan: 10.1.0.1 } }\n---\n";
const repeated = (text: string, count: number) => text.repeat(count);

test.each([
  ["nesting of subshells", `${repeated("( ", 900)}:${repeated(" )", 900)}`, "more than 150 nested commands"],
  [
    "nesting of substitutions",
    `${repeated("echo $({ ", 500)}:${repeated("; })", 500)}`,
    "more than 150 nested commands",
  ],
  [
    "nesting of parameters",
    `echo ${repeated("${a:-", 2000)}x${repeated("}", 2000)}`,
    "more than 150 nested commands",
  ],
  [
    "nesting of operands",
    `echo $((${repeated("-(", 700)}1${repeated(")", 700)}))`,
    "more than 150 nested operands",
  ],
  ["brace expansion", "echo {1..40}{1..400}{1..400}", "more than 1000000 words"],
  ["string growth", "t=ab; while :; do t+=$t; done", "t: more than 64 MiB in a variable"],
  ["terminal output", "yes $(seq 99) | head -n 999999999", "more than 64 MiB of output"],
  [
    "line growth",
    'x=$(printf %99999s); while :; do echo -n "$x"; done | grep y',
    "a line of more than 64 MiB",
  ],
  ["forking", "b() { b & b & wait; }; b", "the command was stopped"],
  ["recursion in a pipe", "g() { g | cat | g; }; g", "the command was stopped"],
])("a limit stops unbounded %s", (_name, command, message) => {
  const lab = createLab({ source });
  expect(() => lab.shell("a", command)).toThrow(message);
  expect(lab.shell("a", "ps | grep -c bash; echo on").text).toMatch(/^[12]\non\n$/);
});

test("100 levels of nesting work", () => {
  const lab = createLab({ source });
  expect(lab.shell("a", `${repeated("( ", 100)}echo x${repeated(" )", 100)}`).text).toBe("x\n");
  expect(lab.shell("a", `echo $((${repeated("(", 100)}7${repeated(")", 100)}))`).text).toBe("7\n");
});

test("patterns with catastrophic backtracking are matched in linear time", () => {
  const { shell } = createLab({ source });
  const text = `${repeated("ab", 3000)}c`;
  expect(shell("a", `echo ${text} | sed -E 's/^(a*b*)*$/x/' | wc -c`).text).toBe("6002\n");
  expect(shell("a", `echo ${text} | grep -cE '(a|b|ab)*(a|b|ab)*d'`).text).toBe("0\n");
  expect(shell("a", `echo ${text} | awk '/^((a|b)+)+c$/ { print "yes" }'`).text).toBe("yes\n");
  expect(
    shell(
      "a",
      `t=${text}; case $t in *a*a*a*a*a*a*a*d) echo y;; *b*c) echo n;; esac; [[ $t == *a*b*a*c ]] && echo z`,
    ).text,
  ).toBe("n\nz\n");
  expect(() => shell("a", `echo ${text} | grep -E '^(.*)*(a*)\\2d'`)).toThrow(
    "not modelled: a back-reference",
  );
});

test("RE2 and JavaScript's engine find the same matches", () => {
  for (const [pattern, flags] of [
    ["(a+)(b*)", "g"],
    ["^(x|xy)+", ""],
    ["[^]*?b", "y"],
    ["(\\w+) (\\w+)", "gi"],
    ["a{2,}", "g"],
  ] as const) {
    const text = repeated("aab xyxy AAbb\n", 3);
    const long = new LinearRegExp(pattern, flags);
    Object.defineProperty(long, "power", { value: Number.POSITIVE_INFINITY });
    const plain = new RegExp(pattern, flags);
    expect(text.replace(long, "<$1|$&>")).toBe(text.replace(plain, "<$1|$&>"));
    expect(text.split(long)).toEqual(text.split(plain));
    expect(long.exec(text)?.slice()).toEqual(plain.exec(text)?.slice());
  }
});

test("appending to an array continues after its highest index", () => {
  const script = `a=x; a+=(y); a[7]=z; a+=(w); unset "a[8]" "a[7]"; a+=(v); (a+=(u)); echo \${!a[@]} \${a[-1]}`;
  expect(createLab({ source }).shell("a", script).text).toBe("0 1 2 v\n");
});
