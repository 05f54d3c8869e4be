/** ls of coreutils 9.1, and the long format of busybox 1.35. */

import { formatCtime, wallTimeAt } from "../../../engine/sim/wall-clock.ts";
import { formatMode, nameOfId, ownerOf } from "../../../host/fs/file-owners.ts";
import { absolutePath, canonicalPath, HOME } from "../../../host/fs/paths.ts";
import { NotModelledError } from "../../../util/errors.ts";
import { getopt } from "../../text/utility.ts";
import { syncBuiltin } from "../runtime/builtin.ts";
import { isBusybox, type RunningShell } from "../runtime/context.ts";
import { inodeAt, namespaceText, typeAt } from "../runtime/file-types.ts";

/** Disk block size in bytes. */
const BLOCK_SIZE = 4096;
const LETTERS = "1aAdFghilnoprstSR";
const LONG: Readonly<Record<string, string>> = {
  "--all": "a",
  "--almost-all": "A",
  "--directory": "d",
  "--classify": "F::",
  "--human-readable": "h",
  "--reverse": "r",
  "--recursive": "R",
  "--size": "s",
  // The output is no terminal, so neither option has an effect.
  "--color": "1::",
};

interface Row {
  readonly path: string;
  readonly name: string;
  readonly kind: "-" | "d" | "l";
  /** Link target, or "". */
  readonly target: string;
  readonly mode: string;
  readonly links: number;
  readonly user: string;
  readonly group: string;
  readonly size: number;
  readonly mtimeNs: number;
}

/** Returns the entries of a directory. */
function namesIn(shell: RunningShell, path: string, has: (letter: string) => boolean): string[] {
  const dir = path.replace(/(?!^)\/$/, "");
  if (/^(?:\/usr)?\/s?bin$/.test(shell.fileView.resolve(dir)))
    throw new NotModelledError(`the list of programs in ${path}`);
  const start = dir === "." ? "" : `${dir}/`.replace("//", "/");
  const hidden = has("a") || has("A") ? shell.fileView.glob(`${start}.[!.]*`) : [];
  const names = [...shell.fileView.glob(`${start}*`), ...hidden].map((name) => name.replace(/^.*\//, ""));
  // Other labs and their reports are beside the lab file too, and must not change its expected output.
  const { files } = shell.fileView;
  const beside = absolutePath(dir, files.cwd()) === HOME ? files.fileSystem.unlisted("") : [];
  const own = new Set(beside.length === 0 ? [] : files.fileSystem.keys());
  return [
    ...(has("a") ? [".", ".."] : []),
    ...names.filter((name) => own.has(name) || !beside.includes(name)),
  ];
}

function rowOf(shell: RunningShell, dir: string, name: string): Row {
  const { files } = shell.context;
  const path = dir === "" || dir === "." ? name : `${dir.replace(/\/$/, "")}/${name}`;
  const link = files.symlinks.get(canonicalPath(path)) ?? namespaceText(shell, path) ?? undefined;
  const mtimeNs = shell.fileView.mtimeNs(path) ?? 0;
  const base = { path, name, target: link ?? "", links: 1, user: "root", group: "root", mtimeNs };
  if (link !== undefined) return { ...base, kind: "l", mode: "rwxrwxrwx", size: link.length };
  const mode = formatMode(shell.fileView.mode(path));
  if (shell.fileView.kind(path) === "directory") {
    const start = path === "." ? "" : `${path.replace(/\/$/, "")}/`;
    const inside = shell.fileView.glob(`${start}*`).filter((one) => shell.fileView.kind(one) === "directory");
    const links = 2 + (name === ".." ? 0 : inside.length);
    return { ...base, kind: "d", mode, links, size: BLOCK_SIZE };
  }
  const { uid, gid } = ownerOf(files, shell.fileView.resolve(path));
  const [user, group] = [nameOfId(uid), nameOfId(gid)];
  return { ...base, kind: "-", mode, user, group, size: shell.fileView.size(path) };
}

function sorted(rows: readonly Row[], has: (letter: string) => boolean): Row[] {
  const order = (a: Row, b: Row): number => {
    const byKey = has("S") ? b.size - a.size : has("t") ? b.mtimeNs - a.mtimeNs : 0;
    return byKey || (a.name < b.name ? -1 : Number(a.name > b.name));
  };
  const found = [...rows].sort(order);
  return has("r") ? found.reverse() : found;
}

/** `617`, `4.0K`, `12M` */
function humanSize(bytes: number): string {
  let size = bytes;
  let unit = 0;
  for (; size >= 1024; unit++) size /= 1024;
  if (unit === 0) return String(bytes);
  const text = size < 10 ? (Math.ceil(size * 10) / 10).toFixed(1) : String(Math.ceil(size));
  return text + "KMGT"[unit - 1];
}

/** Returns the disk usage in bytes. */
const blocksOf = ({ kind, size }: Row): number =>
  kind === "l" ? 0 : Math.ceil(size / BLOCK_SIZE) * BLOCK_SIZE;

/** `Nov 21 04:00` */
const dateOf = ({ mtimeNs }: Row): string => formatCtime(wallTimeAt(mtimeNs)).slice(4, 16);

class Listing {
  private readonly shell: RunningShell;
  private readonly has: (letter: string) => boolean;
  private readonly isBusybox: boolean;

  constructor(shell: RunningShell, letters: ReadonlySet<string>) {
    this.shell = shell;
    this.has = (letter) => letters.has(letter);
    this.isBusybox = isBusybox(shell.context);
  }

  private get isLong(): boolean {
    return ["l", "n", "o", "g"].some(this.has);
  }

  /** Lists a directory, with a heading if `isNamed`, and with -R its subdirectories. */
  directories(path: string, isNamed: boolean): string[] {
    const rows = sorted(
      namesIn(this.shell, path, this.has).map((name) => rowOf(this.shell, path, name)),
      this.has,
    );
    const isCounted = this.isLong || this.has("s");
    const total = isCounted ? `total ${this.sum(rows.reduce((sum, row) => sum + blocksOf(row), 0))}\n` : "";
    const text = (isNamed ? `${path}:\n` : "") + total + this.lines(rows);
    if (!this.has("R")) return [text];
    const inner = rows.filter(({ kind, name }) => kind === "d" && !/^\.\.?$/.test(name));
    return [
      text,
      ...inner.flatMap((row) => this.directories(path === "." ? `./${row.path}` : row.path, true)),
    ];
  }

  private sum(bytes: number): string {
    return this.has("h") ? humanSize(bytes) : String(bytes / 1024);
  }

  lines(rows: readonly Row[]): string {
    const width = (text: (row: Row) => string): number => Math.max(0, ...rows.map((row) => text(row).length));
    const size = (row: Row): string => (this.has("h") ? humanSize(row.size) : String(row.size));
    const id = (name: string): string => (this.has("n") && name === "root" ? "0" : name);
    const [links, users, groups, sizes] = [
      width((row) => String(row.links)),
      width((row) => id(row.user)),
      width((row) => id(row.group)),
      width(size),
    ];
    const blocks = width((row) => this.sum(blocksOf(row)));
    const long = (row: Row): string => {
      const name = row.kind === "l" ? `${row.name} -> ${row.target}` : this.nameOf(row);
      if (this.isBusybox)
        return `${row.kind}${row.mode} ${String(row.links).padStart(4)} ${id(row.user).padEnd(8)} ${id(row.group).padEnd(8)} ${size(row).padStart(9)} ${dateOf(row)} ${name}`;
      const owners = `${this.has("g") ? "" : `${id(row.user).padEnd(users)} `}${this.has("o") ? "" : `${id(row.group).padEnd(groups)} `}`;
      return `${row.kind}${row.mode} ${String(row.links).padStart(links)} ${owners}${size(row).padStart(sizes)} ${dateOf(row)} ${name}`;
    };
    return rows
      .map((row) => {
        const number = this.has("i") ? `${inodeAt(this.shell, row.path)} ` : "";
        const block = this.has("s") ? `${this.sum(blocksOf(row)).padStart(blocks)} ` : "";
        return `${number}${block}${this.isLong ? long(row) : this.nameOf(row)}\n`;
      })
      .join("");
  }

  private nameOf({ kind, name, mode }: Row): string {
    if (kind === "d" && (this.has("F") || this.has("p"))) return `${name}/`;
    if (!this.has("F")) return name;
    return name + (kind === "l" ? "@" : mode.includes("x") ? "*" : "");
  }
}

/** Prints one name per line, as ls does when writing to a pipe. */
export const ls = syncBuiltin((shell, argv, io) => {
  const { flags: letters, operands } = getopt("ls", argv, LETTERS, "", LONG, { status: 2 });
  const listing = new Listing(shell, letters);
  const busybox = isBusybox(shell.context);
  const single: Row[] = [];
  const directories: string[] = [];
  let status = 0;
  for (const path of operands.length === 0 ? ["."] : operands) {
    const kind = path === "" ? null : shell.fileView.kind(path.replace(/(?!^)\/$/, ""));
    const isLink = typeAt(shell, path) === "l" && letters.has("l");
    if (kind === "directory" && !letters.has("d") && !isLink) directories.push(path);
    else if (kind !== null || isLink) single.push(rowOf(shell, "", path));
    else {
      const why = busybox ? `${path}: ` : `cannot access '${path}': `;
      io.err.write(`ls: ${why}No such file or directory\n`);
      status = busybox ? 1 : 2;
    }
  }
  const has = (letter: string): boolean => letters.has(letter);
  const isNamed = operands.length > 1 || letters.has("R");
  const first = single.length === 0 ? [] : [listing.lines(sorted(single, has))];
  const texts = [...first, ...directories.sort().flatMap((path) => listing.directories(path, isNamed))];
  io.out.write(texts.join("\n"));
  return status;
});
