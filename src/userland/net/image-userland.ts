/** The commands and the environment that an image gives to the processes of a container. */

import type { ImageSpec } from "../../host/images/image-spec.ts";
import { NotModelledError } from "../../util/errors.ts";
import type { Tool, Userland } from "../command/tool.ts";
import { APPLETS } from "./busybox/applets.ts";

const NO_TOOLS: Userland["tools"] = new Map();

/** Up to BusyBox 1.28, nslookup tries the search domains for every name, as the machine's does. Kubernetes' guides rely on it. */
const OLD_BUSYBOX = /busybox:1\.2[0-8]\b|(?:k8s\.io|k8s\.gcr\.io|google[-_]containers)\/busybox/;
const OLD_APPLETS: Userland["tools"] = new Map([...APPLETS].filter(([name]) => name !== "nslookup"));

/** Default PATH of an image (oci.DefaultPathEnv). */
const SEARCH_PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

/**
 * Returns the runtime's default variables, overridden by the user's. A name without a value unsets the variable
 * (CreateDaemonEnvironment).
 */
export function environmentOf(hostname: string, given: readonly string[], home: string): [string, string][] {
  const env = new Map([
    ["PATH", SEARCH_PATH],
    ["HOSTNAME", hostname],
  ]);
  for (const entry of given) {
    const at = entry.indexOf("=");
    if (at < 0) env.delete(entry);
    else env.set(entry.slice(0, at), entry.slice(at + 1));
  }
  if (!env.has("HOME")) env.set("HOME", home);
  return [...env];
}

/** Returns the commands of an image that differ from the machine's. */
export function toolsOf(image: string, { busybox, languages }: ImageSpec): Userland["tools"] {
  const own = OLD_BUSYBOX.test(image) ? OLD_APPLETS : busybox ? APPLETS : NO_TOOLS;
  return languages === undefined
    ? own
    : new Map([...own, ...languages.map((name) => unmodelledInterpreter(name, image))]);
}

/** Returns a stand-in for a language interpreter, which reports that it is not modelled. */
function unmodelledInterpreter(name: string, image: string): readonly [string, Tool] {
  const reject = (): never => {
    throw new NotModelledError(`${name} in ${image}; declare the server under \`images:\` in the lab file`);
  };
  return [name, { name, parse: reject, run: reject }];
}
