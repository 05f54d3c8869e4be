/** The results are those of socat 1.7.4 on Debian 12. */
import { expect, test } from "vitest";
import { createLab } from "../../../src/library/create-lab.ts";

test.each([
  ["OPEN:f", "ab\n4567890\n"],
  ["OPEN:f,append", "1234567890\nab\n"],
  ["CREATE:f", "ab\n"],
  ["GOPEN:f", "1234567890\nab\n"],
  ["./f", "1234567890\nab\n"],
])("%s writes into a file that exists", (address, content) => {
  const lab = createLab({ file: "up.sh", source: "echo 1234567890 > f\n" });
  expect(lab.shell("host", `echo ab | socat -u - ${address}; cat f`).stdout).toBe(content);
});
