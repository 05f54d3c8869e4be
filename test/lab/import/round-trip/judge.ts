/** Explains the request of a lab from its dumps, and compares the answer with the lab's. */

import { loadDumps } from "../../../../src/lab/file/dumps.ts";
import { withSurroundings } from "../../../../src/questions/dump-request.ts";
import { explainRequest } from "../../../../src/questions/explain/explain.ts";
import type { Snapshot } from "./collect.ts";

/** Returns the questions that users could ask: with the dumps of all machines, of the servers, and of one server. */
export function questionsOf({ dumps, machine, netnsPath, commands }: Snapshot) {
  const servers = dumps.filter(({ isServer }) => isServer);
  const one = [servers.find(({ name }) => name === machine) ?? servers[0]];
  return [dumps, servers, one]
    .filter(({ length }, i, all) => i === 0 || (servers.length > 0 && length < all[i - 1].length))
    .flatMap((files) => {
      const bare = loadDumps(files, null);
      const own = bare.spec.machines[files.findIndex(({ name }) => name === machine)];
      const index = own?.imported?.dump.namespaces.findIndex(({ path }) => path.endsWith(netnsPath ?? ""));
      const client = { machine: own?.name ?? "outside", netns: own?.imported?.namespaces[index!].name };
      return commands.map((command) => ({
        title: `${files.map(({ name }) => name)}: ${client.machine}$ ${command}`,
        loaded: withSurroundings(bare, client.machine, command),
        request: { ...client, command },
      }));
    });
}

export function judgeSnapshot(snapshot: Snapshot) {
  return questionsOf(snapshot).map(({ title, loaded, request }) => {
    const { verdict, causes, doubts } = explainRequest(loaded, request);
    const isSame = causes.some(({ code, machine }) => snapshot.causes.includes(`${code} on ${machine}`));
    const answer = { true: "works", undecided: "undecided", false: isSame ? "same cause" : "other cause" }[
      verdict
    ];
    const said = causes.map(({ code, machine, message }) => `${code} on ${machine}: ${message}`);
    return {
      result: `${snapshot.causes.length === 0 ? "healthy" : "broken"}: ${answer}`,
      summary: `${title}\n  lab: ${snapshot.causes.join(", ")}\n  dumps: ${said.join("; ") || (doubts[0]?.what ?? "")}`,
    };
  });
}
