/** Adds up numbers, or a number for each item. */

export function sum(values: readonly number[]): number;
export function sum<T>(items: readonly T[], numberOf: (item: T, index: number) => number): number;
export function sum<T>(items: readonly T[], numberOf: (item: T, index: number) => number = Number): number {
  return items.reduce((total, item, i) => total + numberOf(item, i), 0);
}
