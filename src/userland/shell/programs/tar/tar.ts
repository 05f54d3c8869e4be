/** GNU tar 1.34: creates, extracts and lists archives, with gzip compression for -z. */
import { gzip, ungzip } from "pako";
import { strerror, UsageError, withSysError } from "../../../../util/errors.ts";
import { byteText, utf8Encode } from "../../../../util/utf8.ts";
import { archiveBytes, type Entry, readArchive } from "../../../text/tar-archive.ts";
import { getopt, lastValue, type Options } from "../../../text/utility.ts";
import type { Builtin } from "../../runtime/builtin.ts";
import type { RunningShell } from "../../runtime/context.ts";
import { writeNamed } from "../../runtime/descriptor-files.ts";
import { checkOutput, NULL_SINK, type Sink } from "../../runtime/streams.ts";
import { Diagnostics } from "./diagnostics.ts";
import { isExcluded, isWithin, listLine } from "./members.ts";
import { memberName, pack } from "./pack.ts";
import { unpack } from "./unpack.ts";

const LONG = {
  "--create": "c",
  "--extract": "x",
  "--get": "x",
  "--list": "t",
  "--file": "f",
  "--directory": "C",
  "--gzip": "z",
  "--gunzip": "z",
  "--verbose": "v",
  "--preserve-permissions": "p",
  "--same-permissions": "p",
  "--absolute-names": "P",
  "--auto-compress": "a",
  "--to-stdout": "O",
  "--exclude": "exclude:",
  "--strip-components": "strip-components:",
};
const HINT = "\nTry 'tar --help' or 'tar --usage' for more information.";
const FATAL = "tar: Error is not recoverable: exiting now";
const FAILURE = 2;

/** Converts old-style options, whose values follow the letters in order, to the dashed form. */
function dashed([first = "", ...rest]: readonly string[]): string[] {
  if (first.startsWith("-") || first === "") return [first, ...rest];
  const valued = [...first].filter((letter) => "fC".includes(letter));
  const plain = [...first].filter((letter) => !valued.includes(letter)).join("");
  const given = valued.flatMap((letter) => {
    const value = rest.shift();
    if (value === undefined)
      throw new UsageError(`tar: Old option '${letter}' requires an argument.${HINT}`, FAILURE);
    return [`-${letter}`, value];
  });
  return [...(plain === "" ? [] : [`-${plain}`]), ...given, ...rest];
}

const isGzip = (bytes: Uint8Array): boolean => bytes[0] === 0x1f && bytes[1] === 0x8b;

/** Performs I/O on the archive. A failure is fatal. */
function opened<T>(name: string, act: () => T): T {
  const errorOf = (reason: string) =>
    new UsageError(`tar: ${name}: Cannot open: ${reason}\n${FATAL}`, FAILURE);
  return withSysError(act, errorOf);
}

/** Decompresses gzip data after checking the uncompressed size in its trailer (RFC 1952, section 2.3.1). */
function decompress(bytes: Uint8Array): Uint8Array {
  const { buffer, byteOffset, length } = bytes;
  checkOutput(new DataView(buffer, byteOffset).getUint32(length - 4, true));
  return ungzip(bytes);
}

function entriesOf(bytes: Uint8Array, unzips: boolean): Entry[] {
  if (unzips && !isGzip(bytes))
    throw new UsageError(
      `\ngzip: stdin: not in gzip format\ntar: Child returned status 1\n${FATAL}`,
      FAILURE,
    );
  try {
    return readArchive(isGzip(bytes) ? decompress(bytes) : bytes);
  } catch (error) {
    if (error instanceof UsageError) throw error;
    throw new UsageError(
      "tar: This does not look like a tar archive\ntar: Exiting with failure status due to previous errors",
      FAILURE,
    );
  }
}

/** Returns the directory of -C with a trailing slash, or "". */
function baseDirectory(shell: RunningShell, options: Options): string {
  const dir = lastValue(options, "C");
  if (dir === undefined) return "";
  const kind = shell.fileView.kind(dir);
  if (kind === "directory") return `${dir.replace(/\/+$/, "")}/`;
  const why = strerror(kind === null ? "ENOENT" : "ENOTDIR");
  throw new UsageError(`tar: ${dir}: Cannot open: ${why}\n${FATAL}`, FAILURE);
}

function create(shell: RunningShell, options: Options, names: Sink, diagnostics: Diagnostics): Uint8Array {
  if (options.operands.length === 0)
    throw new UsageError(`tar: Cowardly refusing to create an empty archive${HINT}`, FAILURE);
  const { flags } = options;
  const listing = flags.has("v") ? names : NULL_SINK;
  const bytes = archiveBytes(pack(shell, options, baseDirectory(shell, options), listing, diagnostics));
  const file = lastValue(options, "f") ?? "-";
  return flags.has("z") || (flags.has("a") && /\.t?gz$/.test(file)) ? gzip(bytes) : bytes;
}

/** Returns the members selected by the operands, or all members if there are none. */
function selectMembers(entries: readonly Entry[], options: Options, diagnostics: Diagnostics): Entry[] {
  const { operands, values } = options;
  for (const operand of operands)
    if (!entries.some(({ name }) => isWithin(name, operand)))
      diagnostics.fail(`${operand}: Not found in archive`);
  return entries.filter(
    ({ name }) =>
      (operands.length === 0 || operands.some((operand) => isWithin(name, operand))) &&
      !isExcluded(name, values.get("exclude") ?? []),
  );
}

export const tar: Builtin = function* (shell, argv, io) {
  const options = getopt("tar", dashed(argv), "cxtzvpPaO", "fC", LONG, { status: FAILURE });
  const { flags } = options;
  const modes = ["c", "x", "t"].filter((letter) => flags.has(letter));
  if (modes.length === 0)
    throw new UsageError(
      `tar: You must specify one of the '-Acdtrux', '--delete' or '--test-label' options${HINT}`,
      FAILURE,
    );
  if (modes.length > 1)
    throw new UsageError(
      `tar: You may not specify more than one '-Acdtrux', '--delete' or  '--test-label' option${HINT}`,
      FAILURE,
    );
  const file = lastValue(options, "f") ?? "-";
  const diagnostics = new Diagnostics(io.err);
  if (flags.has("c")) {
    const isFile = file !== "-" && options.operands.length > 0;
    // The archive is created before its members are read, so it may be among them.
    const write = (text: string) => opened(file, () => writeNamed(file, text, io, shell));
    if (isFile) write("");
    const bytes = create(shell, options, isFile ? io.out : io.err, diagnostics);
    if (isFile) write(byteText(bytes));
    else io.out.write(byteText(bytes));
  } else {
    const text = file === "-" ? yield* io.input.rest() : opened(file, () => shell.fileView.read(file));
    const entries = selectMembers(entriesOf(utf8Encode(text), flags.has("z")), options, diagnostics);
    if (flags.has("t"))
      for (const entry of entries) {
        memberName(entry.name, options, diagnostics);
        io.out.write(`${flags.has("v") ? listLine(entry) : entry.name}\n`);
      }
    else if (flags.has("O")) for (const { data } of entries) io.out.write(byteText(data));
    else unpack(shell, entries, options, baseDirectory(shell, options), io.out, diagnostics);
  }
  if (!diagnostics.failed) return 0;
  io.err.write("tar: Exiting with failure status due to previous errors\n");
  return FAILURE;
};
