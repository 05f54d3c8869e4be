import { expect, test } from "vitest";
import { findImage, imageTable } from "../../src/host/images/images.ts";

test("a database that a lab declares keeps the volume of its image", () => {
  const table = imageTable({ postgres: { http: 5432 }, api: { http: 80 } });
  expect(findImage(table, "postgres:16")).toMatchObject({ tcp: [5432], volume: "/var/lib/postgresql/data" });
  expect(findImage(table, "api")).not.toHaveProperty("volume");
});
