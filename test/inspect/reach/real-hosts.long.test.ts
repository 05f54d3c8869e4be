/** Compares the default query from `outside` with real connections. The variable HOSTS sets the number of hosts. */

import { expect, test } from "vitest";
import { parseIpNumber } from "../../../src/engine/wire/ip-number.ts";
import { boxOf } from "../../../src/inspect/reach/hosts/host-text.ts";
import { reach } from "../../../src/inspect/reach/reach.ts";
import { isOpen } from "../../../src/inspect/reach/wording.ts";
import { loadDumps } from "../../../src/lab/file/dumps.ts";
import { Lab } from "../../../src/lab/lab.ts";
import { has } from "../../../src/lab/rules/ranges.ts";
import { requires } from "../../support/requires.ts";
import { sampleSize } from "../../support/sample.ts";
import { REMOTE, scanRandomHost, toIpv6 } from "./real-host.ts";

const options = {
  ...requires("netns", "nsenter", "ip", "ss", "sysctl", "nft", "iptables-legacy"),
  timeout: 120_000,
};

for (let seed = 1; seed <= Number(process.env["HOSTS"] ?? sampleSize(1, 3)); seed++)
  for (const [family, translate] of [
    ["IPv4", String],
    ["IPv6", toIpv6],
  ] as const)
    test(`the ${family} rows of random host ${seed} agree with a real scan`, options, () => {
      const { dump, tried, open } = scanRandomHost(seed, translate);
      const lab = new Lab(loadDumps([{ name: "host.dump", text: dump }], null, true).spec);
      const { rows, coverage } = reach(lab, { from: "outside", protocol: "tcp" });
      const boxes = rows.map(boxOf);
      const predicted = tried.filter((connection) => {
        const [source, sourcePort, destination, port] = connection
          .replace(translate(REMOTE), coverage!.clients[0].address)
          .split(" ");
        const point = [parseIpNumber(source)!, parseIpNumber(destination)!, Number(sourcePort), Number(port)];
        const own = rows.filter((_, n) => boxes[n].every((set, i) => has(set, point[i])));
        expect(own, connection).toMatchObject([{ approximate: [] }]);
        return own[0].outcomes.some(isOpen);
      });
      expect(predicted.sort()).toEqual(open.sort());
      expect(open).not.toEqual([]);
    });
