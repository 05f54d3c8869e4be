/** Keeps the user's work in the browser's local storage, by lab ID. */

import { ignoringErrors } from "../../util/unless-thrown.ts";
import type { Typeahead } from "../messages.ts";
import { newWork, parseWork, type Work } from "../work.ts";

const WORK = "meshwire.work.";
/** Text in the editor that has not been applied. */
const DRAFT = "meshwire.draft.";
/** Pasted or typed commands that have not started. A link does not have them. */
const TYPEAHEAD = "meshwire.typeahead.";

/** Returns null if the browser forbids storage, or the storage is full. */
const withStorage = <T>(action: (storage: Storage) => T): T | null =>
  ignoringErrors(() => action(localStorage), null);

const read = (key: string): string | null => withStorage((storage) => storage.getItem(key));

/** Returns stored work without its time, which passes in each open tab. */
const timeless = (json: string | null) => json?.replace(/,"nowNs":[^,}]+/, "");

/** Returns the ID of the lab of which `id` may be a copy. */
export const originalId = (id: string): string => id.replace(/~\w+$/, "");

export const hrefOf = (id: string): string => `#${new URLSearchParams({ lab: id })}`;

/** Throws an Error with a message for the user if the work cannot be read. */
export function storedWork(id: string): Work | null {
  const json = read(WORK + id);
  try {
    return json === null ? null : parseWork(json);
  } catch (error) {
    throw new Error(`Your work on ${id} ${error instanceof RangeError ? error.message : "is damaged"}.`);
  }
}

/** Returns the IDs of the labs that have work or a draft. */
export function storedIds(): string[] {
  const keys = withStorage(Object.keys) ?? [];
  const idsAfter = (prefix: string) =>
    keys.flatMap((key) => (key.startsWith(prefix) ? [key.slice(prefix.length)] : []));
  return [...new Set([WORK, DRAFT].flatMap(idsAfter))].sort();
}

/** Returns the draft as work, for a lab that the site no longer has. */
export function draftAsWork(id: string): Work | null {
  const text = read(DRAFT + id);
  return text === null ? null : newWork({ name: `${id}.md`, text, files: {} });
}

export function discardWork(id: string): void {
  for (const prefix of [WORK, DRAFT, TYPEAHEAD]) withStorage((storage) => storage.removeItem(prefix + id));
}

/** The work that this tab has open. */
export class OpenWork {
  id: string;
  work: Work;
  /** The text in the editor. */
  draft: string;
  typeahead: Typeahead;
  /** The last attempt to store it has failed. */
  isUnsaved = false;
  /** If false, the next `save` puts the ID into the URL. */
  isInUrl = true;
  /** The JSON that this tab has last seen in the storage. */
  private stored: string | null;

  constructor(id: string, work: Work) {
    this.id = id;
    this.work = work;
    this.stored = read(WORK + id);
    this.draft = read(DRAFT + id) ?? work.text;
    this.typeahead = JSON.parse(read(TYPEAHEAD + id) ?? "{}");
  }

  /** The user dropped the files beside the lab file, so `meshwire web` has not replaced their secrets. */
  get hasUnfilteredFiles(): boolean {
    return this.id.startsWith("file-") && Object.keys(this.work.files).length > 0;
  }

  /** The editor has changes that are not applied. */
  get isEdited(): boolean {
    return this.draft !== this.work.text;
  }

  save(change: Partial<Pick<OpenWork, "work" | "draft" | "typeahead">> = {}): void {
    Object.assign(this, change);
    const write = (storage: Storage) => {
      storage.setItem(WORK + this.id, JSON.stringify(this.work));
      if (this.isEdited) storage.setItem(DRAFT + this.id, this.draft);
      else storage.removeItem(DRAFT + this.id);
      if (Object.keys(this.typeahead).length === 0) storage.removeItem(TYPEAHEAD + this.id);
      else storage.setItem(TYPEAHEAD + this.id, JSON.stringify(this.typeahead));
    };
    this.isUnsaved = withStorage(write) === null;
    this.stored = read(WORK + this.id);
    if (this.isUnsaved || this.isInUrl) return;
    history.replaceState(null, "", hrefOf(this.id));
    this.isInUrl = true;
  }

  /** Stores the time that the lab has reached, unless the work is not stored, or another tab has changed it. */
  saveTime(): void {
    if (this.stored !== null && timeless(read(WORK + this.id)) === timeless(this.stored))
      withStorage((storage) => storage.setItem(WORK + this.id, JSON.stringify(this.work)));
  }

  /** Stores the work under a new ID, with which a reload continues. */
  saveAs(id: string): void {
    this.id = id;
    this.isInUrl = false;
    this.save();
  }

  /**
   * Continues in a copy if another tab has changed this work, and reports whether it has. A Web Lock would not do,
   * because a site on plain HTTP has none.
   */
  avoid({ key, oldValue, newValue }: StorageEvent): boolean {
    if (key !== WORK + this.id && key !== DRAFT + this.id) return false;
    if (timeless(oldValue) === timeless(newValue)) return false;
    this.saveAs(`${originalId(this.id)}~${Date.now()}${Math.random().toString(36).slice(2)}`);
    return true;
  }
}
