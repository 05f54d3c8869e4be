/** Recognizes the files that a user has recorded or written. They become outputs by mistake, as in `--json *.dump`. */

import { isPcap } from "../../engine/pcap/pcap.ts";
import { isPcapng } from "../../engine/pcap/pcapng-decoder.ts";
import { APPLICATION } from "../../engine/pcap/pcapng-format.ts";
import { isRuleFile } from "../../lab/import/rule-file/rule-file.ts";
import { hasFrontMatter, isDumpText } from "../../lab/import/saved-dump.ts";
import { decodeText } from "../../util/decode-text.ts";
import { unixText } from "../../util/plain-text.ts";

/** The option shb_userappl with its length, as meshwire writes it. */
const OWN_CAPTURE = `\x04\0${String.fromCharCode(APPLICATION.length)}\0${APPLICATION}`;
/** The start of JSON, CSV, a report, a patch, and the script of a plan. They may quote the user's files. */
const RESULT =
  /^(?:\{\s*"|[\w.-]+(?:,[^\s,]+){3}|<[!?]|<svg|# Benchmark of |--- a\/|#!.*\n# .*`meshwire check`)/;
const COMMANDS = /^#!|^ *(?:```|~~~) *(?:console|shell|bash|sh)\b|^(?:sudo )?ip (?:netns|link|addr|route) /m;
/** A lab reads filtered copies of such files, so their originals, which alone have the secrets, are no inputs. */
const CONFIGURATION_NAME = /(?:\.(?:ya?ml|conf|cfg|toml|env|template)|Dockerfile)$/;
const DEPLOYMENT = /^(?:apiVersion|services):|^\{\s*"apiVersion"/m;

/**
 * Returns what a file is, if no output may replace it, or else null. `start` has its first bytes. With `isCapture`, the
 * output may replace a capture of meshwire.
 */
export function usersFileKind(path: string, start: Uint8Array, isCapture: boolean): string | null {
  if (isPcap(start) || isPcapng(start)) {
    if (!isCapture) return "a capture";
    return Buffer.from(start).includes(OWN_CAPTURE, 0, "latin1") ? null : "a capture of another program";
  }
  const text = unixText(decodeText(start));
  // It may be a compressed recording, or one in another format.
  if (text.includes("\0")) return "a binary file";
  if (RESULT.test(text) && text.search(DEPLOYMENT) !== 0) return null;
  if (isDumpText(text)) return "a node dump";
  if (hasFrontMatter(text) || COMMANDS.test(text)) return "a lab file or a script";
  if (isRuleFile(text)) return "a rule file";
  return DEPLOYMENT.test(text) || (text !== "" && CONFIGURATION_NAME.test(path))
    ? "a configuration file"
    : null;
}
