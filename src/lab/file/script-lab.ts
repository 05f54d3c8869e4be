/** Reads a shell script as a lab with one machine, which runs it as root. */

import { quotedWord } from "../../userland/shell/runtime/tracing.ts";
import { badArgument } from "../../util/arguments.ts";
import { plainText } from "../../util/plain-text.ts";
import { type LabSpec, nicName } from "../lab.ts";
import { ORCHESTRATORS } from "../registry.ts";
import { SCRIPT_HOST } from "../sender.ts";
import { INTERNET, UPLINK } from "../uplink.ts";
import type { Declarations, ParameterValues } from "./parameters.ts";
import type { LabFile } from "./parse.ts";
import { SourceText } from "./source-text.ts";

export function isShellScript(file: string, text: string): boolean {
  if (/^\ufeff?(?:---|#![^\n]*[/ ](?:nft|ip6?tables[\w-]*)\b)/.test(text)) return false;
  return (
    file.endsWith(".sh") || /^\ufeff?#![ \t]*\S*\/(?:env[ \t]+(?:-S[ \t]+)?)?(?:ba|da|a|z)?sh\b/.test(text)
  );
}

export const SCRIPT_DECLARATIONS: Declarations = {
  parameters: new Map(),
  builtIn: ["args", "uplink"],
  seeds: null,
  measures: [],
};

export const USUAL_UPLINK = "eth0";
/** The uplink of a script that creates an eth0 of its own. */
export const SPARE_UPLINK = "mw-uplink";

/** The first three bytes of the ranges for documentation (RFC 5737), with which scripts imitate the internet themselves. */
const DOCUMENTATION = ["192.0.2", "198.51.100", "203.0.113"];

const codeOf = (text: string): string => text.replace(/^[ \t]*#.*/gm, "");

/** Reports whether a run is needed to see if a script creates {@link USUAL_UPLINK} on its machine. */
export function mayCreateUplink(text: string): boolean {
  const rest = codeOf(text).replace(/(?:(?<!add )dev|-[io]|set|ifname) +"?eth0|\beth0 netns [^1]/g, "");
  return /\beth(?![1-9a-z])|\b(?:read|source|-?batch)\b|(?:^|[\s;])\. |\.sh\b/.test(rest);
}

/** Throws UsageError unless the values of `--set` suit a script, or else a tutorial. */
export function checkScriptParameters(
  { args = "", uplink = USUAL_UPLINK, profile: _, ...others }: ParameterValues,
  isScript = true,
): void {
  if (args !== "" && !isScript) throw badArgument(`args=${args}`, "only a script has arguments");
  for (const [name, value] of Object.entries(others))
    throw badArgument(`${name}=${value}`, "a script has only the parameters args, uplink and profile");
  if (!/^[A-Za-z][\w.-]{0,14}$/.test(`${uplink}`) || uplink === "lo" || typeof uplink !== "string")
    throw badArgument(
      `uplink=${uplink}`,
      "expected the name of a NIC, such as eno1, with at most 15 characters",
    );
  const unquoted = `${args}`.replace(/\\.|'[^']*'|"(?:\\.|[^"\\])*"/g, "");
  if (/[;&|<>()`'"\\\n]/.test(unquoted))
    throw badArgument(
      `args=${args}`,
      "expected the script's arguments; close each quote, and quote the shell's operators",
    );
}

/** Returns the lab file that runs a script. `uplink` is the default name of its NIC. */
export function wrapperOf({ file, text }: SourceText, uplink: string): SourceText {
  const code = codeOf(text);
  // A machine's key for its container engine is also the name of that engine's program.
  const keys = ORCHESTRATORS.map(({ syntax }) => syntax.machineKey).filter((key) =>
    new RegExp(`(?:^|[;&|(]|\\bsudo)[ \\t]*${key}[ \\t]+[a-z]`, "m").test(code),
  );
  const engines = keys.map((key) => `, ${key}: true`).join("");
  const name = baseNameOf(file);
  return new SourceText(
    file,
    `---
parameters: { args: "", uplink: ${uplink} }
segments:
  uplink: { subnet: ${UPLINK.subnet} }
machines:
  ${SCRIPT_HOST}: { uplink: { address: ${UPLINK.address}, name: <uplink> }${engines} }
  ${INTERNET}: { uplink: ${UPLINK.gateway}, forward: true }
${/\bip6tables|\bping6|[ \t]-6[ \t]|[\da-f]::/.test(code) ? "ipv6: true" : ""}
---
\`\`\`console
${SCRIPT_HOST}$ ${quotedWord(`./${name}`)} <args>
\`\`\`
`,
  );
}

/** A line break would end the command, and `<name>` would be a wildcard. */
const baseNameOf = (file: string): string => file.replace(/^.*[/\\]/s, "").replace(/[\n\r<>]/g, "_");

/** Puts the script in the place of its parsed wrapper, so that messages cite no line that the user lacks. */
export const withScript = (wrapper: LabFile, source: SourceText): LabFile => ({
  ...wrapper,
  source,
  isScript: true,
  commands: wrapper.commands.map((command) => ({
    ...command,
    text: command.text.replace(/(?<!\\) $/, ""),
    line: 1,
    col: 1,
    status: 0,
  })),
  files: new Map([[baseNameOf(source.file), source.isFromWindows ? plainText(source.text) : source.text]]),
  fileLines: new Map([[baseNameOf(source.file), 1]]),
});

/** Makes the wrapper's second machine the stand-in for the internet. */
export function withInternet(spec: LabSpec, { text }: SourceText, isNameKnown: boolean): LabSpec {
  const [host, internet] = spec.machines;
  const name = nicName(host.nics[0], 0);
  const ownRanges = DOCUMENTATION.filter((start) => codeOf(text).includes(start)).map(
    (start) => `${start}.0/24`,
  );
  return {
    ...spec,
    machines: [host, { ...internet, isInvented: true }],
    uplink: { name, isNameKnown, isNameWritten: codeOf(text).includes(name), ownRanges },
  };
}
