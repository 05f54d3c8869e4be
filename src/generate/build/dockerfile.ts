/** Reads the stage of a Dockerfile that becomes the image. Nothing in it runs. */
import { posix } from "node:path";
import {
  DockerfileParser,
  type From,
  type Healthcheck,
  type Instruction,
  type JSONInstruction,
  type PropertyInstruction,
} from "dockerfile-ast";
import { portOf } from "../../lab/declared/settings.ts";
import { unlessThrown } from "../../util/unless-thrown.ts";

/** An instruction that can change files. `directory` is the working directory. */
export type BuildStep = { readonly line: number; readonly directory: string } & (
  | { readonly kind: "RUN"; readonly script: string }
  /** Unless `isFromContext`, the files come from another stage, a URL or a here-document. */
  | {
      readonly kind: "COPY";
      readonly sources: readonly string[];
      readonly target: string;
      readonly isFromContext: boolean;
    }
);

export interface Stage {
  /** The image below it and the stages that it extends. */
  readonly base: string;
  readonly exposed: { readonly port: number; readonly protocol: "tcp" | "udp" }[];
  readonly env: Map<string, string>;
  /** The build arguments, which only RUN sees. */
  readonly args: Map<string, string>;
  readonly steps: BuildStep[];
  /** Its HEALTHCHECK, with the keys of a stack's `healthcheck`. */
  healthcheck?: Readonly<Record<string, string | number | readonly string[]>>;
  stopSignal?: string;
  /** The lines with ONBUILD, which apply in a stage that extends this one. */
  readonly triggers: number[];
  /** The lines whose effect is not known. */
  readonly unread: number[];
  directory: string;
  /** Empty if that of the base image applies. */
  entrypoint: readonly string[];
  command: readonly string[];
  /** Whether it replaces the entrypoint of the base image, possibly with none. */
  hasEntrypoint: boolean;
}

/** Docker puts these words before an ENTRYPOINT or CMD that is not a JSON array. */
export const SHELL_FORM: readonly string[] = ["/bin/sh", "-c"];

/** Fills in `$NAME`, `${NAME}` and `${NAME:-default}`. A variable without a value stays. */
export const withVariables = (text: string, values: ReadonlyMap<string, string>): string =>
  text.replace(
    /\$(?:\{(\w+)(?::?-([^}]*))?\}|(\w+))/g,
    (all, braced, fallback, bare) => values.get(braced ?? bare) || (fallback ?? all),
  );

/** Returns null unless the arguments are a JSON array. dockerfile-ast would drop the spaces in its strings. */
function listedWords(words: readonly string[]): string[] | null {
  const listed: unknown = unlessThrown(SyntaxError, () => JSON.parse(words.join(" ")));
  return Array.isArray(listed) ? listed.map(String) : null;
}

const writtenWords = (instruction: Instruction): string[] =>
  instruction.getArguments().map((one) => one.getValue());
const wordsOf = (instruction: Instruction): string[] =>
  listedWords(writtenWords(instruction)) ?? writtenWords(instruction);
const argvOf = (instruction: Instruction): string[] =>
  listedWords(writtenWords(instruction)) ?? [...SHELL_FORM, ...writtenWords(instruction)];

const pairsOf = (instruction: Instruction): (readonly [string, string | null])[] =>
  (instruction as PropertyInstruction).getProperties().map((one) => [one.getName(), one.getValue()]);

/** These decide nothing about packets. VOLUME makes an anonymous volume, which counts as disposable. */
const HARMLESS = /^(?:LABEL|MAINTAINER|SHELL|USER|VOLUME)$/;
const DURATION = /^(?:0|(?:\d+(?:\.\d+)?(?:ns|us|ms|s|m|h))+)$/;
const HEALTH_OPTIONS: ReadonlyMap<string, RegExp> = new Map([
  ...["interval", "timeout", "start-period", "start-interval"].map((name) => [name, DURATION] as const),
  ["retries", /^\d+$/],
]);

/** Returns null if Docker would reject it. */
function healthcheckOf(instruction: Instruction): NonNullable<Stage["healthcheck"]> | null {
  const options = (instruction as Healthcheck).getFlags().map((one) => [one.getName(), one.getValue() ?? ""]);
  const [kind = "", ...words] = writtenWords(instruction);
  if (/^NONE$/i.test(kind)) return { test: ["NONE"] };
  if (!/^CMD$/i.test(kind) || !options.every(([name, value]) => HEALTH_OPTIONS.get(name)?.test(value)))
    return null;
  const listed = listedWords(words);
  return {
    ...Object.fromEntries(
      options.map(([name, value]) => [name.replace("-", "_"), name === "retries" ? Number(value) : value]),
    ),
    test: listed === null ? ["CMD-SHELL", words.join(" ")] : ["CMD", ...listed],
  };
}

function apply(stage: Stage, instruction: Instruction, fill: (text: string) => string): void {
  const keyword = instruction.getKeyword();
  const written = wordsOf(instruction);
  const words = written.map((word) => fill(word).replace(/^"(.*)"$/, "$1"));
  const place = { line: instruction.getRange().start.line + 1, directory: stage.directory };
  if (keyword === "ENV")
    for (const [name, value] of pairsOf(instruction)) stage.env.set(name, fill(value ?? ""));
  else if (keyword === "WORKDIR") stage.directory = posix.resolve(stage.directory, words.join(" "));
  else if (keyword === "ENTRYPOINT") {
    stage.entrypoint = argvOf(instruction);
    stage.hasEntrypoint = true;
  } else if (keyword === "CMD") stage.command = argvOf(instruction);
  else if (keyword === "RUN") {
    const text = instruction.getTextContent();
    stage.steps.push({
      ...place,
      kind: "RUN",
      script: fill(text.includes("<<") ? text.slice("RUN".length) : written.join(" ")),
    });
  } else if (keyword === "EXPOSE")
    for (const word of words) {
      const port = portOf(word.split("/")[0]);
      if (port !== null) stage.exposed.push({ port, protocol: /\/udp$/i.test(word) ? "udp" : "tcp" });
    }
  else if ((keyword === "COPY" || keyword === "ADD") && words.length > 1) {
    const paths = words[0].startsWith("<<") ? words.slice(0, 2) : words;
    const hasOrigin = (instruction as JSONInstruction)
      .getFlags()
      .some((flag) => /^(?:from|parents|exclude)$/.test(flag.getName()));
    const isFromContext = !hasOrigin && !paths.some((path) => /^<<|:\/\/|\.t(?:ar|gz)\b/.test(path));
    stage.steps.push({
      ...place,
      kind: "COPY",
      sources: paths.slice(0, -1),
      target: paths.at(-1)!,
      isFromContext,
    });
  } else if (keyword === "HEALTHCHECK") {
    const healthcheck = healthcheckOf(instruction);
    if (healthcheck === null) stage.unread.push(place.line);
    else stage.healthcheck = healthcheck;
  } else if (keyword === "STOPSIGNAL") stage.stopSignal = words.join(" ");
  else if (keyword === "ONBUILD") stage.triggers.push(place.line);
  else if (!HARMLESS.test(keyword)) stage.unread.push(place.line);
}

/** Returns the stage `target`, by default the last, or null if there is none. `given` are the build arguments. */
export function readStage(
  text: string,
  target: string | undefined,
  given: ReadonlyMap<string, string>,
): Stage | null {
  const stages = new Map<string | undefined, Stage>();
  const globals = new Map<string, string>();
  let args = globals;
  let stage: Stage | null = null;
  const fill = (word: string): string => withVariables(word, new Map([...args, ...(stage?.env ?? [])]));
  for (const instruction of DockerfileParser.parse(text).getInstructions())
    if (instruction.getKeyword() === "FROM") {
      const base = withVariables(wordsOf(instruction)[0] ?? "", globals);
      stage = structuredClone(stages.get(base.toLowerCase())) ?? {
        base,
        exposed: [],
        env: new Map(),
        args: new Map(),
        steps: [],
        triggers: [],
        unread: [],
        directory: "/",
        entrypoint: [],
        command: [],
        hasEntrypoint: false,
      };
      stages.set((instruction as From).getBuildStage()?.toLowerCase(), stage);
      stage.unread.push(...stage.triggers.splice(0));
      args = stage.args;
      args.clear();
    } else if (instruction.getKeyword() === "ARG")
      for (const [name, value] of pairsOf(instruction))
        args.set(name, given.get(name) ?? fill(value ?? globals.get(name) ?? ""));
    else if (stage !== null) apply(stage, instruction, fill);
  return target === undefined ? stage : (stages.get(target.toLowerCase()) ?? null);
}
