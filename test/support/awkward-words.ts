/** Words that some shell changes unless they are quoted. */
export const AWKWARD_WORDS: readonly string[] = [
  ...[
    "",
    "--",
    "=ls",
    "~",
    "#1",
    "@a",
    "*.md",
    "a,b",
    "{a,b}",
    "a;b",
    "a^b",
    "R&D (1)",
    "loss=1%",
    "it's",
    "José Ñ",
  ],
  ...["out\\run", "C:\\my labs\\", 'curl -H "Host: a" web/?a=1&b=2', 'a\\"b', "1s lab$ crash n1", "<a>|b"],
];
