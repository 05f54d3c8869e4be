import { expect } from "vitest";

/**
 * Expects a text to say `statement`, wherever its lines break. The snapshot then guards the rest of its wording and its
 * layout. `vitest -u` renews only the snapshot.
 */
export function expectText(text: string, statement: string): void {
  expect(text.replace(/\s+/g, " ")).toContain(statement);
  expect(text).toMatchSnapshot();
}
