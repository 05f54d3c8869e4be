/** The comparison operators that awk, bc, expr, jq and the shell's arithmetic share. */

/** Each tests an order, which is negative if the left operand is the smaller one. */
export const COMPARISONS: Readonly<Record<string, (order: number | bigint) => boolean>> = {
  "==": (order) => Number(order) === 0,
  "!=": (order) => Number(order) !== 0,
  "<": (order) => order < 0,
  "<=": (order) => order <= 0,
  ">": (order) => order > 0,
  ">=": (order) => order >= 0,
};
