/** Lists every key of `deploy` and every Dockerfile instruction, with what `meshwire new --from` does about it. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { Document } from "yaml";
import { processTerminal } from "../../src/cli/io/terminal.ts";
import { createLabFrom } from "../../src/cli/new/from.ts";
import { COMPOSE } from "../../src/userland/docker/stack/schema.ts";
import type { Schema } from "../../src/userland/docker/stack/schema-check.ts";
import { tempDirectory } from "../cli/program.ts";
import { type Files, nginx, pass, stack, writeProject } from "../cli/projects.ts";
import { runLabFrom } from "./new-lab.ts";

const root = tempDirectory();
const terminal = { ...processTerminal(), out() {} };

function labOf(files: Files): string {
  const input = writeProject(root, files);
  const lab = join(input, "../lab.md");
  createLabFrom(lab, [input], terminal);
  return readFileSync(lab, "utf8");
}

const isDoubted = (lab: string): boolean => /^undecided:|effect: failover/m.test(lab);

const update = (key: string, field: string) => ({
  [`${key}.parallelism`]: [3, `"${field}":{"Parallelism":3`],
  [`${key}.delay`]: ["7s", '"Delay":7000000000'],
  [`${key}.failure_action`]: ["continue", '"FailureAction":"continue"'],
  [`${key}.monitor`]: ["8s", '"Monitor":8000000000'],
  [`${key}.max_failure_ratio`]: [0.5, '"MaxFailureRatio":0.5'],
  [`${key}.order`]: ["start-first", '"Order":"start-first"'],
});

/** A value for each key, and what the lab's service then has. A harmless key changes no packet. */
const DEPLOY = {
  mode: ["replicated", '"Replicated"'],
  endpoint_mode: ["dnsrr", '"Mode":"dnsrr"'],
  replicas: [2, '"Replicas":2'],
  labels: [{ tier: "back" }, '"tier":"back"'],
  ...update("update_config", "UpdateConfig"),
  ...update("rollback_config", "RollbackConfig"),
  "resources.limits.cpus": ["1", "harmless"],
  "resources.limits.memory": ["1G", "harmless"],
  "resources.limits.pids": [99, "harmless"],
  "resources.reservations.cpus": ["64", "harmless"],
  "resources.reservations.memory": ["999G", "harmless"],
  "resources.reservations.generic_resources": [
    [{ discrete_resource_spec: { kind: "gpu", value: 1 } }],
    "harmless",
  ],
  "restart_policy.condition": ["on-failure", '"Condition":"on-failure"'],
  "restart_policy.delay": ["9s", '"Delay":9000000000'],
  "restart_policy.max_attempts": [4, '"MaxAttempts":4'],
  "restart_policy.window": ["11s", '"Window":11000000000'],
  "placement.constraints": [["node.platform.os == linux"], "node.platform.os == linux"],
  "placement.preferences": [[{ spread: "node.labels.rack" }], '"SpreadDescriptor":"node.labels.rack"'],
  "placement.max_replicas_per_node": [1, '"MaxReplicas":1'],
};

const leavesOf = ({ keys }: Schema, path: string[] = []): string[] =>
  keys === undefined
    ? [path.join(".")]
    : Object.entries(keys).flatMap(([key, one]) => leavesOf(one, [...path, key]));

test("each key of deploy reaches the lab's service or is harmless, and any other is rejected", () => {
  expect(Object.keys(DEPLOY).sort()).toEqual(
    leavesOf(COMPOSE.keys!["services"].others!.keys!["deploy"]).sort(),
  );
  const document = new Document({});
  for (const [path, [value]] of Object.entries(DEPLOY)) document.setIn(path.split("."), value);
  const deploy = document.toJS();
  const input = writeProject(root, stack({}, { deploy }));
  const { run, failed } = runLabFrom(join(input, "../lab.md"), input);
  const docker = (line: string): string => run.live.shell("manager1", `docker service ${line}`).text;
  expect(failed).toEqual([]);
  expect(docker("ls -f name=app_db --format '{{.Replicas}}'")).toMatch(/^2\/2/);
  const spec = docker("inspect app_db -f '{{json .Spec}}'");
  for (const [, shown] of Object.values(DEPLOY)) if (shown !== "harmless") expect(spec).toContain(shown);
  expect(() => labOf(stack({ deploy: { affinity: "db" } }))).toThrow(/affinity/);
});

const program = (lines: string, keys = {}): Files => ({
  ...stack({ build: "web", ports: [], ...keys }),
  "web/Dockerfile": `FROM node AS base\n${lines}`,
});
const proxy = (lines: string): Files => ({
  ...stack({ build: "web" }),
  ...nginx(pass("db:5432"), lines),
  "web/other.conf": `server { ${pass("db:2")} }`,
});
const CHECK = "HEALTHCHECK --interval=21s --retries=2 CMD curl localhost:$PORT\nENV PORT=3000";

/** An instruction is followed if the lab has the pattern. */
const INSTRUCTIONS: [string, Files, RegExp | "harmless" | "doubted"][] = [
  ["FROM", program("FROM nginx"), /from: nginx/],
  ["ARG", program("ARG PORT=3000\nEXPOSE $PORT"), /http: \[ 3000 \]/],
  ["ENV", program("ENV DB_HOST=db"), /to: db:5432/],
  ["EXPOSE", program("EXPOSE 3000"), /http: \[ 3000 \]/],
  ["CMD", program("CMD node . --db-host=db"), /to: db:5432/],
  ["ENTRYPOINT", program("ENTRYPOINT node . --db-host=db"), /to: db:5432/],
  ["COPY", proxy("COPY other.conf /etc/nginx/conf.d/"), /to: db:2/],
  ["ADD", proxy("ADD other.conf /etc/nginx/conf.d/"), /to: db:2/],
  ["WORKDIR", proxy("WORKDIR /etc/nginx/conf.d\nCOPY other.conf ."), /to: db:2/],
  ["RUN", proxy("RUN rm /etc/nginx/conf.d/default.conf"), /default\.conf: null/],
  ["RUN of an unknown program", proxy("RUN make"), "doubted"],
  ["HEALTHCHECK", program(CHECK), /http: \[ 3000 \].*interval: 21s\s+retries: 2/s],
  [
    "HEALTHCHECK beside the stack's",
    program(CHECK, { healthcheck: { interval: "2s" } }),
    /healthcheck:\s+retries: 2/,
  ],
  ["HEALTHCHECK of another host", program("HEALTHCHECK CMD curl db:5432"), "doubted"],
  ["HEALTHCHECK with an unknown option", program("HEALTHCHECK --soon CMD true"), "doubted"],
  ["HEALTHCHECK NONE", program("HEALTHCHECK CMD true\nHEALTHCHECK NONE"), "harmless"],
  ["STOPSIGNAL of a proxy", proxy("STOPSIGNAL SIGTERM"), "doubted"],
  ["STOPSIGNAL of a stand-in", program("STOPSIGNAL SIGINT"), "harmless"],
  ["ONBUILD", program("ONBUILD EXPOSE 3000"), "harmless"],
  ["ONBUILD of an earlier stage", program("ONBUILD EXPOSE 3000\nFROM base"), "doubted"],
  ["LABEL", program("LABEL a=b"), "harmless"],
  ["MAINTAINER", program("MAINTAINER team"), "harmless"],
  ["SHELL", program('SHELL ["bash", "-c"]'), "harmless"],
  ["USER", program("USER node"), "harmless"],
  ["VOLUME", program("VOLUME /tmp"), "harmless"],
  ["an unknown one", program("LISTEN 3000"), "doubted"],
];

test.each(INSTRUCTIONS)("the instruction %s", (_, files, effect) => {
  // The request to db keeps a lab from being undecided for the lack of one.
  const withPort = (all: Files): Files => ({
    ...all,
    "stack.yml": all["stack.yml"].replace("image: postgres", 'image: postgres\n    ports: ["5432:5432"]'),
  });
  const lab = labOf(withPort(files));
  expect(isDoubted(lab)).toBe(effect === "doubted");
  if (effect === "harmless") expect(lab).toBe(labOf(withPort(program(""))));
  else if (effect !== "doubted") expect(lab).toMatch(effect);
});
