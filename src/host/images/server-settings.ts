/** Reads the numeric settings of a database server from where the real program finds them. */
import type { Files } from "../fs/file-system.ts";

export interface ServerStart {
  readonly image: string;
  readonly program: string;
  readonly argv: readonly string[];
  /** Variables as `NAME=VALUE`. */
  readonly env: readonly string[];
  readonly files: Files;
  readonly mounts: readonly { readonly target: string }[];
}

/** Values by name, in lower case and with `-` for `_`. */
export type ServerSettings = ReadonlyMap<string, number>;
type Entry = readonly [name: string, value: number];

const FORKS: ReadonlyMap<string, string> = new Map([
  ["valkey-server", "redis-server"],
  ["mariadbd", "mysqld"],
]);

/** Returns the program whose settings a fork shares, or else the program itself. */
export const originalOf = (program: string): string => FORKS.get(program) ?? program;

const DATABASES: readonly string[] = ["redis-server", "mysqld", "mongod", "postgres"];

export const isDatabase = (program: string): boolean => DATABASES.includes(originalOf(program));

const OPTION = /(?:^| )(?:--|-c ?)([\w-]+)[= ](\d+)/g;
const LINE = /^[ \t]*([\w-]+)[ \t=]+["']?(\d+)/gm;

const entriesIn = (text: string, pattern: RegExp): Entry[] =>
  [...text.matchAll(pattern)].map(([, name, value]) => [
    name.toLowerCase().replaceAll("_", "-"),
    Number(value),
  ]);

/** The option files of the official images, in the order in which they apply. */
const MYSQL_FILES = [
  /^\/etc\/(?:mysql\/)?my\.cnf$/,
  /^\/etc\/(?:my\.cnf\.d|mysql\/(?:mariadb|mysql)\.conf\.d)\/[^/]+\.cnf$/,
  /^\/etc\/mysql\/conf\.d\/[^/]+\.cnf$/,
];
const MYSQL_SERVER_GROUP = /^(?:mysqld|server|mariadbd?)\]/i;

function mysqlGroups({ argv, files, mounts }: ServerStart): string[] {
  const only = /--defaults-file=(\S+)/.exec(argv.join(" "))?.[1];
  // A single file that is mounted from beside the lab file is not listed.
  const all = [...files.keys(), ...mounts.map(({ target }) => target)].sort();
  const paths =
    only === undefined ? MYSQL_FILES.flatMap((place) => all.filter((path) => place.test(path))) : [only];
  const groups = paths.flatMap((path) => (files.get(path) ?? "").split(/^[ \t]*\[/m));
  return groups.filter((group) => MYSQL_SERVER_GROUP.test(group));
}

function configTexts(start: ServerStart): string[] {
  const program = originalOf(start.program);
  if (program === "mysqld") return mysqlGroups(start);
  if (program !== "redis-server") return [];
  const path = start.argv.find((word) => word.endsWith(".conf"));
  return path === undefined ? [] : [start.files.get(path) ?? ""];
}

const CONFIG_PATH = /^\/etc\/my(?:sql|\.cnf)|(?:redis|valkey|postgresql)\.conf$/;
/** Matches a missing file, the placeholder of a filtered copy, and a reference to another file. */
const INCOMPLETE = /^\s*(?:redacted\d*\s*)?$|(?:^|\n)\s*include\s/;

/** Reports whether a database has a configuration file whose settings {@link serverSettingsOf} may lack. */
export function hasUnreadConfig(start: ServerStart): boolean {
  const { program, argv, mounts } = start;
  if (!isDatabase(program) || program === "mongod") return false;
  const texts = configTexts(start);
  if (texts.length > 0) return texts.some((text) => INCOMPLETE.test(text));
  return [...argv, ...mounts.map(({ target }) => target)].some((word) => CONFIG_PATH.test(word));
}

/** Bitnami's images append these variables to the command line. */
const EXTRA_FLAGS = /^(?:REDIS|MYSQL|MARIADB)_EXTRA_FLAGS=(.*)/;

/** The last value of a setting applies, and the command line follows the files. */
export function serverSettingsOf(start: ServerStart): ServerSettings {
  const variables = start.image.includes("bitnami") ? start.env : [];
  const extraFlags = variables.flatMap((variable) => EXTRA_FLAGS.exec(variable)?.[1] ?? []);
  return new Map([
    ...configTexts(start).flatMap((text) => entriesIn(text, LINE)),
    ...entriesIn([...start.argv, ...extraFlags].join(" "), OPTION),
  ]);
}
