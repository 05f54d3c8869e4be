/** Loads a lab file for a run of a plan, and refuses what the rig cannot build. */

import { readFileSync } from "node:fs";
import { findImage, type ImageDecl, imageTable, registryImage } from "../../../src/host/images/images.ts";
import { parseFrontMatter } from "../../../src/lab/file/front-matter.ts";
import { type LoadedLabFile, loadLabFile } from "../../../src/lab/file/load.ts";
import type { LabSpec } from "../../../src/lab/lab.ts";
import { parseLabCommand } from "../../../src/lab/live/lab-command.ts";
import { UsageError } from "../../../src/util/errors.ts";
import { unsupportedKeys } from "./gateway.ts";
import type { Command } from "./transcript.ts";

export interface SwarmLab {
  readonly loaded: LoadedLabFile;
  readonly commands: readonly Command[];
  /** The machines that start or join a swarm, whether that succeeds or not. */
  readonly nodes: readonly string[];
  /** The machines that neither run Docker nor route. */
  readonly clients: readonly string[];
  /** Returns the TCP ports of an image's server, or undefined for an unknown image. */
  portsOf(image: string): readonly number[] | undefined;
}

export function loadSwarmLab(path: string): SwarmLab {
  const loaded = loadLabFile(path, readFileSync(path, "utf8"));
  const { labFile, spec } = loaded;
  const { data } = parseFrontMatter(labFile.source, ...labFile.frontMatter);
  const images = imageTable(data.images as Record<string, ImageDecl> | undefined);
  const commands = labFile.commands.map(({ machine, text }) => ({ machine, command: text }));
  const joins = commands.filter(({ command }) => /\bdocker\s+swarm\s+(init|join)(\s|$)/.test(command));
  return {
    loaded,
    commands,
    nodes: [...new Set(joins.map(({ machine }) => machine))],
    clients: spec.machines.flatMap(({ name, orchestrator, forward }) =>
      orchestrator === undefined && !forward ? name : [],
    ),
    portsOf: (image) => (findImage(images, image) ?? registryImage(image))?.tcp,
  };
}

/** Returns the images that the lab's commands and files name. A word that only looks like one does no harm. */
export function imagesOf({ loaded, commands, portsOf }: SwarmLab): string[] {
  const texts = [...commands.map(({ command }) => command), ...loaded.labFile.files.values()];
  const words = texts.flatMap((text) => [
    ...[...text.matchAll(/\bimage: *["']?([\w./:-]+)/g)].map((found) => found[1]),
    ...(/\b(service\s+(create|update)|docker\s+(run|create))\s/.test(text) ? text.split(/\s+/) : []),
  ]);
  return [...new Set(words)].filter((word) => /^[a-z][\w./:-]*$/.test(word) && portsOf(word) !== undefined);
}

function unsupportedInConsole(spec: LabSpec, text: string): string[] {
  const command = parseLabCommand(text, spec);
  if (command.kind === "nat-set")
    return unsupportedKeys(command.changes).map((key) => `the NAT key \`${key}\``);
  return ["wait", "skip", "crash", "boot", "nat-flush"].includes(command.kind) ? [] : [`\`lab$ ${text}\``];
}

/** Throws UsageError if the rig cannot build the lab, or cannot type its commands and those of the plan. */
export function requireSupport({ loaded, commands, nodes }: SwarmLab, plan: readonly Command[]): void {
  const { spec, labFile } = loaded;
  const unsupported = [
    ...(nodes.length === 0 ? ["a lab without `docker swarm init`"] : []),
    ...(spec.ipv6 ? ["IPv6"] : []),
    ...spec.segments.flatMap(({ name, options }) => (options.loss ? `the \`loss\` of ${name}` : [])),
    ...spec.machines.flatMap(({ name, imported, nics, nat }) => [
      ...(imported === undefined ? [] : [`the \`import\` of ${name}`]),
      ...(nics.some(({ driver }) => driver !== undefined) ? [`the \`driver\` of ${name}`] : []),
      ...unsupportedKeys(nat?.settings.options ?? {}).map((key) => `the NAT key \`${key}\` of ${name}`),
    ]),
    ...(spec.tunnels ?? []).flatMap(({ name, type, peers }) =>
      type === "ipsec" || peers.some(({ routes }) => routes.length > 0)
        ? `IPsec or \`routes\` in ${name}`
        : [],
    ),
    ...labFile.commands.flatMap(({ prompt, expected, line }) =>
      prompt.kind === "inner" || expected.includes("^C") ? `the interactive command in line ${line}` : [],
    ),
    ...[...commands, ...plan].flatMap(({ machine, command }) =>
      machine === "lab" ? unsupportedInConsole(spec, command) : [],
    ),
  ];
  if (unsupported.length > 0)
    throw new UsageError(`the rig does not support ${unsupported.join(", ")}; see test/rig/README.md`, 2);
}
