/** Tests that the parser of nft goes on after an error. */
import { expect, test } from "vitest";
import { Cursor, tokenize } from "../../../src/userland/net/nft/tokens.ts";

test.each(["}", "} }\n", ";", "{ a"])("recovery advances at %j", (text) => {
  const cursor = new Cursor(tokenize(text));
  cursor.recover(0);
  expect(cursor.position).toBeGreaterThan(0);
});
