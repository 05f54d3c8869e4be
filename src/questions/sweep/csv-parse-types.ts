/**
 * Stands in for the types of csv-parse in tsconfig.core.json. The real ones load the types of Node.js, which would let
 * the library use platform APIs unnoticed. tsconfig.json checks the calls against the real ones.
 */
export declare function parse(text: string, options: object): string[][];

export declare class CsvError extends Error {
  readonly [key: string]: unknown;
}
