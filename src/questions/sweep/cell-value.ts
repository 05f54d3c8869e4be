/** Recognises a parameter's value, or a measure, in a cell that a spreadsheet has reformatted. */

const QUANTITY = /^([-+]?\.?\d[\d.,'\s]*(?:e[-+]?\d+)?)([^\d.]*)$/;
const DECIMAL_POINT = /^[-+]?(?:[1-9]\d{0,2}(?:[,'\s]\d{3})+|\d*)(?:\.\d*)?(?:e[-+]?\d+)?$/;

/** Ignores case, character width and surrounding space. */
const plain = (text: string): string => text.normalize("NFKC").trim().toLowerCase();

/** Returns the unit of a number (empty if it has none), or null for other text. */
export const unitOf = (text: string): string | null => QUANTITY.exec(plain(text))?.[2] ?? null;

/** Returns a key that is equal for `2.5%`, `2.50 %` and `0.025`, or null if `digits` is not a number. */
function numberKey(digits: string, unit: string): string | null {
  if (!DECIMAL_POINT.test(digits)) return null;
  const number = Number(digits.replace(/[,'\s]/g, ""));
  // Spreadsheets keep 15 digits.
  return unit === "%" ? String(Number((number / 100).toPrecision(15))) : `${number}${unit}`;
}

/** Returns the meanings of a text: first with a decimal point, then with a decimal comma. */
function readings(text: string): string[] {
  const [, digits, unit] = QUANTITY.exec(plain(text)) ?? [];
  if (digits === undefined) return [plain(text)];
  const swapped = digits.replace(/[.,]/g, (mark) => (mark === "." ? "," : "."));
  return [digits, swapped].map((number) => numberKey(number.trim(), unit) ?? plain(text));
}

/** Returns the numbers that a cell may stand for, the reading with a decimal point first. `1,500` has two. */
export const numbersOf = (cell: string): number[] =>
  unitOf(cell) === "" ? readings(cell).map(Number).filter(Number.isFinite) : [];

/** Returns a function that lists the values that a cell may stand for. An exact match excludes all others. */
export function valueFinder(values: ReadonlySet<string>): (cell: string) => string[] {
  const byMeaning = Map.groupBy([...values], (value) => readings(value)[0]);
  return (cell) =>
    values.has(cell) ? [cell] : [...new Set(readings(cell).flatMap((key) => byMeaning.get(key) ?? []))];
}
