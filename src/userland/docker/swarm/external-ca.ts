/** Parses `--external-ca protocol=cfssl,url=…` (cli/command/swarm/opts.go parseExternalCA). */

import type { ExternalAuthority } from "../../../swarm/api/cluster-settings.ts";
import { parseAuthorityUrl } from "../../../swarm/manager/external-authorities.ts";
import { NotModelledError } from "../../../util/errors.ts";
import { keyValue } from "../../command/key-value.ts";
import type { DockerContext } from "../command.ts";
import { readFile } from "../local-files.ts";
import { csvFields } from "../opts/flag-values.ts";
import type { Flags, Reject } from "../opts/flags.ts";

/** Returns the external CAs on the command line. Older clients read the `cacert` file but discard it. */
export function externalAuthorities(flags: Flags, context: DockerContext): ExternalAuthority[] {
  const { isNewer } = context.dockerd.fabric.profile.texts;
  return flags.list("external-ca").map((text) => {
    const authority = parseExternalCa(text, context, flags.rejecter("external-ca", text));
    return isNewer ? authority : { ...authority, caCert: "" };
  });
}

function parseExternalCa(text: string, context: DockerContext, reject: Reject): ExternalAuthority {
  const options = new Map<string, string>();
  let protocol: string | null = null;
  let url: string | null = null;
  let caCert = "";
  for (const field of csvFields(text, reject)) {
    const [key, value] = keyValue(field);
    if (value === undefined) throw reject(`invalid field '${field}' must be a key=value pair`);
    if (key.toLowerCase() === "protocol") {
      if (value.toLowerCase() !== "cfssl") throw reject(`unrecognized external CA protocol ${value}`);
      protocol = value;
    } else if (key.toLowerCase() === "url") url = value;
    else if (key.toLowerCase() === "cacert") caCert = certificateIn(value, context, reject);
    else options.set(key, value);
  }
  if (protocol === null) throw reject("the external-ca option needs a protocol= parameter");
  if (url === null) throw reject("the external-ca option needs a url= parameter");
  if (parseAuthorityUrl(url) === null)
    throw new NotModelledError(`--external-ca at ${url || "no URL"}; use an https:// URL`);
  return { url, options, caCert };
}

function certificateIn(file: string, context: DockerContext, reject: Reject): string {
  const text = readFile(file, context);
  if (text === null)
    throw reject(`unable to read CA cert for external CA: open ${file}: no such file or directory`);
  if (!text.includes("-----BEGIN ")) throw reject("CA cert for external CA must be in PEM format");
  return text;
}
