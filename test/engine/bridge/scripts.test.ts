/**
 * Compares the effects of the options of bridges, ports and VXLAN devices with Linux 6.12. To record a script again, run
 * `cat prelude.sh NAME.sh | ../../../rig/lab kernel - --timeout 300 >NAME.txt` in its directory. That kernel lacks device
 * chains, so their script ran on Linux 7.3. vxlan-ipv6.sh ran with `lab qemu`.
 */
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { createLab } from "../../../src/index.ts";

const read = (name: string): string => readFileSync(new URL(`scripts/${name}`, import.meta.url), "utf8");

test.each(["vlans", "options", "vxlan", "vxlan-ipv6", "device-chains"])(
  "%s.sh prints what it does in Linux",
  (name) => {
    const lab = createLab({
      topology: {
        profile: "docker-28",
        ipv6: name.endsWith("ipv6"),
        segments: { lan: { subnet: "172.31.0.0/24" } },
        machines: { m: { lan: "172.31.0.1" } },
      },
    });
    expect(lab.shell("m", read("prelude.sh") + read(`${name}.sh`)).text).toBe(read(`${name}.txt`));
  },
);
