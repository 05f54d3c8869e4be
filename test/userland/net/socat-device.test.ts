/** The message is that of socat 1.7.4 on Debian 12. */
import { expect, test } from "vitest";
import { createLab } from "../../../src/library/create-lab.ts";

test.each(["TCP:127.0.0.1:1", "UDP:127.0.0.1:1", "TCP-LISTEN:1"])(
  "%s cannot bind to an absent device",
  (address) => {
    const lab = createLab({ file: "up.sh", source: "true\n" });
    expect(lab.shell("host", `socat - ${address},so-bindtodevice=nope`)).toMatchObject({
      status: 1,
      stderr: expect.stringContaining('E setsockopt(5, 1, 25, "nope", 5): No such device'),
    });
  },
);
