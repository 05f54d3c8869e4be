/** A client's handshake can succeed while the server never gets its last packet, or any data. */
import { expect, test } from "vitest";
import { createLab } from "../../../src/library/create-lab.ts";
import { NETWORK } from "./routed-script.ts";

const labOf = (match: string) =>
  createLab({ file: "up.sh", source: `${NETWORK}iptables -A FORWARD -p tcp ${match} -j DROP\n` });
const MORE_DATA = expect.stringContaining("connections to 10.1.0.10:80 with more data fail");

test.each([
  "-o web ! --syn",
  "-i web -m length --length 100:",
])("--to does not pass a drop of `%s`", (match) => {
  const answer = labOf(match).explain({ from: "client", to: "10.1.0.10:80" });
  expect(answer).toMatchObject({ verdict: "undecided", doubts: [{ what: MORE_DATA }] });
  expect(answer.warnings).toBeUndefined();
});
