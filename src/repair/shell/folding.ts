/** Breaks long shell statements into lines, without changing their meaning. */

const WIDTH = 110;

/** Returns the offsets of the spaces that are outside quotes. Those of a `$(...)` within double quotes count. */
function gapsOf(line: string): number[] {
  const gaps: number[] = [];
  const open: string[] = [];
  for (let i = 0; i < line.length; i++) {
    const [char, closer] = [line[i], open.at(-1)];
    if (char === closer) open.pop();
    else if (closer === "'") continue;
    else if (char === "\\") i++;
    else if (char === "(" && (closer !== '"' || line[i - 1] === "$")) open.push(")");
    else if (closer === '"') continue;
    else if (char === "'" || char === '"') open.push(char);
    else if (char === " " && i > 0 && line[i - 1] !== " ") gaps.push(i);
  }
  return gaps;
}

/** A line that ends with such an operator needs no backslash. */
const OPERATOR = /(?: \|\|?| &&|[^\\];)$/;

/** Breaks after an operator if it can, and else between arguments. A longer word stays whole. */
export function folded(line: string): string[] {
  const gaps = gapsOf(line);
  const indent = `${/^ */.exec(line)![0]}  `;
  const lines: string[] = [];
  let start = 0;
  const upTo = (end: number): string => (start === 0 ? "" : indent) + line.slice(start, end);
  while (upTo(line.length).length > WIDTH) {
    const later = gaps.filter((at) => at > start);
    const fitting = later.filter((at) => upTo(at).length <= WIDTH);
    const end = fitting.findLast((at) => OPERATOR.test(upTo(at))) ?? fitting.at(-1) ?? later.at(0);
    if (end === undefined) break;
    lines.push(OPERATOR.test(upTo(end)) ? upTo(end) : `${upTo(end)} \\`);
    start = end + 1;
  }
  return [...lines, upTo(line.length)];
}
