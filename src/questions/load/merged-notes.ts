/** Joins the notes that differ only in their subject, so that their advice appears once. */

import { groupBy } from "../../util/group-by.ts";

const MAX_SUBJECTS = 3;
/** A subject, and what follows it after a colon or a semicolon. */
const PARTS = /^(.+?)([:;] .{30,})$/;

export const mergedNotes = (notes: readonly string[]): string[] =>
  groupBy(notes, (note) => PARTS.exec(note)?.[2] ?? note).map((same) => {
    if (same.length === 1) return same[0];
    const subjects = same.map((note) => PARTS.exec(note)![1]);
    const hidden = subjects.length - MAX_SUBJECTS;
    if (hidden > 1) subjects.splice(MAX_SUBJECTS, hidden, `and ${hidden} more, which -v prints`);
    return subjects.join(subjects.some((one) => one.includes(" ")) ? "; " : ", ") + PARTS.exec(same[0])![2];
  });
