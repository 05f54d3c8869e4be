/** What curl and wget share: whether they keep a body. A lab's files and pipes are strings in memory. */

import type { BodyKeeper } from "../../host/http/client.ts";
import { NotModelledError } from "../../util/errors.ts";
import { MAX_TEXT } from "../command/limits.ts";
import type { ToolContext } from "../command/tool.ts";

/** V8's longest string is a few bytes short of 512 MiB. */
const MAX_FILE_BYTES = 511 << 20;

/**
 * Returns undefined if nothing keeps what goes to `output`, a file name or "-". `option` is the program's option for that
 * name. With `mayEndEarly`, a time limit may cut the body, so its announced length does not count.
 */
export function keeperOf(
  output: string,
  { outputKind }: ToolContext,
  option: string,
  mayEndEarly: boolean = false,
): BodyKeeper | undefined {
  const kind = output === "-" || output === "/dev/stdout" ? outputKind : "file";
  if (kind === "null" || output === "/dev/null") return undefined;
  const [maxBytes, place] =
    kind === "file" ? [MAX_FILE_BYTES, "a file"] : [MAX_TEXT, "a pipe, variable or terminal"];
  return {
    check(size, length) {
      // A download that is killed early, or that stalls, needs no room for its whole length.
      if (size <= MAX_TEXT || ((mayEndEarly ? null : length) ?? size) <= maxBytes) return;
      throw new NotModelledError(
        `a download of more than ${maxBytes >> 20} MiB into ${place}`,
        `discard it with \`${option} /dev/null\``,
      );
    },
  };
}
