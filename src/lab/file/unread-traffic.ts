/**
 * Decides before a run whether it can leave tunnels and a swarm's gossip and TLS clear. The first reader would see the
 * messages that are already in flight, so a reader that this file misses costs a second run.
 */
import { SysError } from "../../util/errors.ts";
import { unlessThrown } from "../../util/unless-thrown.ts";
import { withScripts } from "./given-keys.ts";
import type { LoadedLabFile } from "./load.ts";

/** The programs that print payloads, and the rules and qdiscs that match or change them. */
const READS_PAYLOAD = /tcpdump|\b(?:nc|ncat|netcat|socat|u32|bpf|string|corrupt)\b|@(?:ll|[nti]h)\b/;
/** Words that may name a file beside the lab, other than a script that `withScripts` finds. */
const FILE_NAME = /(?<=(?:<|\bcat|\bsource|-restore|\s-[cfv]|--compose-file|--file)[ =]+)[\w.][\w./-]*/g;

/** Reports whether a command has a file beside the lab as its input, which may have rules or name further files. */
function namesFile(text: string, { readAdjacent }: LoadedLabFile): boolean {
  const exists = (name: string): boolean => (readAdjacent(name) ?? readAdjacent(`${name}/`)) !== null;
  return (text.match(FILE_NAME) ?? []).some((name) => unlessThrown(SysError, () => exists(name), true));
}

/**
 * Returns a lab whose runs skip their ciphers, or `loaded` if one of its commands might read ciphertext.
 * The caller must show no captured bytes, and attach no real program. `later` has the commands that it will run itself.
 * A run of the result can throw CiphertextNeeded.
 */
export function withStandInCipher(loaded: LoadedLabFile, later = ""): LoadedLabFile {
  const { labFile, spec, readAdjacent, parameters } = loaded;
  // The rules of a dump or a rule file can match payloads.
  if (spec.machines.some(({ imported, rules }) => imported !== undefined || rules !== undefined))
    return loaded;
  const own = [later, ...labFile.commands.map(({ text }) => text), ...labFile.files.values()].join("\n");
  const texts = [
    labFile.source.text.slice(...labFile.frontMatter),
    ...parameters.values(),
    ...withScripts(own, (name) => labFile.files.get(name) ?? readAdjacent(name)),
  ];
  const mayRead = texts.some((text) => READS_PAYLOAD.test(text) || namesFile(text, loaded));
  return mayRead ? loaded : { ...loaded, skipsCiphers: true };
}
