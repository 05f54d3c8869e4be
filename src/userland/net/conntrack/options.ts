/** The option names of conntrack(8) 1.4.7 and the options that each command accepts. */

const COMMAND_SPELLINGS = {
  list: ["-L", "--dump"],
  delete: ["-D", "--delete"],
  update: ["-U", "--update"],
  get: ["-G", "--get"],
  create: ["-I", "--create"],
  event: ["-E", "--event"],
  flush: ["-F", "--flush"],
  count: ["-C", "--count", "--counter"],
  stats: ["-S", "--stats"],
  help: ["-h", "--help"],
  version: ["-V", "--version"],
};

export type ConntrackCommand = keyof typeof COMMAND_SPELLINGS;

/** The options by the names that error messages use, in the order in which conntrack checks them. */
const OPTION_SPELLINGS = {
  src: ["-s", "--src", "--orig-src"],
  dst: ["-d", "--dst", "--orig-dst"],
  "reply-src": ["-r", "--reply-src"],
  "reply-dst": ["-q", "--reply-dst"],
  protonum: ["-p", "--proto", "--protonum"],
  timeout: ["-t", "--timeout"],
  status: ["-u", "--status"],
  zero: ["-z", "--zero"],
  "event-mask": ["-e", "--event-mask"],
  "tuple-src": ["--tuple-src"],
  "tuple-dst": ["--tuple-dst"],
  "mask-src": ["--mask-src"],
  "mask-dst": ["--mask-dst"],
  mark: ["-m", "--mark"],
  id: ["-i", "--id"],
  family: ["-f", "--family"],
  "src-nat": ["-n", "--src-nat"],
  "dst-nat": ["-g", "--dst-nat"],
  output: ["-o", "--output"],
  secmark: ["-c", "--secmark"],
  "buffer-size": ["-b", "--buffer-size"],
  "any-nat": ["-j", "--any-nat"],
  zone: ["-w", "--zone"],
  label: ["-l", "--label"],
  "label-add": ["--label-add"],
  "label-del": ["--label-del"],
  "orig-zone": ["--orig-zone"],
  "reply-zone": ["--reply-zone"],
};

function bySpelling<Name extends string>(spellings: Record<Name, string[]>): Readonly<Record<string, Name>> {
  const names = Object.keys(spellings) as Name[];
  return Object.fromEntries(names.flatMap((name) => spellings[name].map((spelling) => [spelling, name])));
}

export const COMMANDS: Readonly<Record<string, ConntrackCommand>> = bySpelling(COMMAND_SPELLINGS);
export const OPTION_NAMES: Readonly<Record<string, string>> = bySpelling(OPTION_SPELLINGS);

const TUPLE = ["src", "dst", "reply-src", "reply-dst", "protonum"];
const MASKED = [...TUPLE, "mask-src", "mask-dst", "mark", "family", "src-nat", "dst-nat", "output"];
const ZONES = ["zone", "orig-zone", "reply-zone"];

interface Rules {
  readonly allowed: ReadonlySet<string>;
  readonly required: readonly string[];
}

function rules(allowed: readonly string[], required: readonly string[] = []): Rules {
  return { allowed: new Set(allowed), required };
}

const NONE = rules([]);
const RULES: Readonly<Record<ConntrackCommand, Rules>> = {
  list: rules([...MASKED, ...ZONES, "status", "zero", "secmark", "any-nat", "label"]),
  get: rules([...TUPLE, "id", "output"], ["protonum"]),
  delete: rules([...MASKED, ...ZONES, "timeout", "status", "id", "label"]),
  create: rules(
    [...TUPLE, ...ZONES, "timeout", "status", "mark", "src-nat", "dst-nat", "label", "label-add"],
    ["protonum", "timeout"],
  ),
  update: rules([...MASKED, "timeout", "status", "id", "label", "label-add", "label-del"]),
  event: rules([...MASKED, ...ZONES, "event-mask", "secmark", "buffer-size", "any-nat", "label"]),
  flush: rules(["family"]),
  count: NONE,
  stats: NONE,
  help: NONE,
  version: NONE,
};

export const missingOption = (option: string): string =>
  `You need to supply the \`${option}' option for this command`;

/** Returns the error for a missing or illegal option, or null if there is none (generic_opt_check). */
export function checkOptions(command: ConntrackCommand | null, given: ReadonlySet<string>): string | null {
  const { allowed, required } = command === null ? NONE : RULES[command];
  for (const name of Object.keys(OPTION_SPELLINGS)) {
    if (required.includes(name) && !given.has(name)) return missingOption(`--${name}`);
    if (given.has(name) && !allowed.has(name)) return `Illegal option \`--${name}' with this command`;
  }
  return null;
}
