/** Writes the result of `meshwire run --update` to the lab file. */

import { loadLabFile } from "../../lab/file/load.ts";
import type { ParameterValues } from "../../lab/file/parameters.ts";
import type { LabFileRun } from "../../lab/file/run.ts";
import { withActualOutput } from "../../lab/file/update.ts";
import { ScenarioError } from "../../util/errors.ts";
import { FileError } from "../../util/file-error.ts";
import { labReaders, writeLabFile } from "../io/files.ts";
import type { Terminal } from "../io/terminal.ts";

/**
 * Returns a function that replaces the expected output that did not match. Throws FileError if the result would not
 * load, as when a wildcard that a command uses is gone. The function throws it if the file was edited during the run.
 */
export function prepareUpdate(run: LabFileRun, parameters: ParameterValues, terminal: Terminal): () => void {
  const { source } = run.labFile;
  const { file } = source;
  if (run.labFile.isScript)
    throw new FileError(`${file} was not updated, because a script has no expected output`);
  const text = withActualOutput(source, run.results, ({ line }) =>
    terminal.err(`${file}:${line}: note: \`...\` stands for output that a lab file cannot hold\n`),
  );
  const { readImport, readAdjacent } = labReaders(file);
  try {
    loadLabFile(file, text, null, readImport, readAdjacent, parameters);
  } catch (error) {
    if (!(error instanceof ScenarioError)) throw error;
    throw new FileError(`${file} was not updated, because it would then have this error:\n${error.message}`);
  }
  const { secrets } = run.loaded;
  return () => writeLabFile(file, secrets.labText, secrets.restore(text));
}
