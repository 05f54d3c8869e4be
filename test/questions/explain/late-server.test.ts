/** The last background job of a script starts while the request runs. */
import { expect, test } from "vitest";
import { createLab } from "../../../src/library/create-lab.ts";
import { NETWORK } from "./routed-script.ts";

const explain = (command: string) =>
  createLab({ file: "up.sh", source: `${NETWORK}socat UDP-RECVFROM:5353,fork EXEC:cat &\n` }).explain(
    "host",
    command,
    {
      netns: "client",
    },
  );

test("a server that is not modelled is no error of the request", () => {
  expect(explain("nc -z 10.1.0.10 81")).toMatchObject({ status: 1, verdict: "undecided" });
  expect(() => explain("socat - EXEC:cat")).toThrow("not modelled: socat EXEC");
});
