/** Regular expressions in the configuration of a proxy. */
import { NotModelledError } from "../../util/errors.ts";

/** Throws NotModelledError for a pattern that JavaScript rejects, because the program's own dialect may accept it. */
export function compilePattern(program: string, source: string, flags: string = ""): RegExp {
  try {
    return new RegExp(source, flags);
  } catch {
    throw new NotModelledError(`the regular expression ${source} of ${program}`);
  }
}
