/** Reads the health check of a service, and the other settings of its image that decide the length of an outage. */
import { stopSignalOf } from "../../host/images/image-spec.ts";
import { type Call, callsIn } from "../../host/images/start-script.ts";
import type { Replacement } from "../../lab/file/front-matter.ts";
import { type Dict, dictOf, textsOf } from "../../userland/docker/stack/normalise.ts";
import { withVariables } from "../build/dockerfile.ts";
import type { Service, Stack } from "./load.ts";

export const testOf = ({ keys }: Service): readonly string[] => textsOf(dictOf(keys.healthcheck).test);

export const hasCheck = (service: Service): boolean =>
  Boolean(service.keys.healthcheck) &&
  dictOf(service.keys.healthcheck).disable !== true &&
  testOf(service)[0] !== "NONE";

/** Returns the command of a service's health check, or "". */
export const checkLineOf = (service: Service): string => (hasCheck(service) ? testOf(service).join(" ") : "");

/** Returns the servers that a service's health check calls. */
export const checkCalls = (service: Service): Call[] => callsIn(checkLineOf(service), service.env);

/** The N of the version 3.N that has introduced each key. */
const SINCE: Readonly<Record<string, number>> = { start_period: 4, start_interval: 12 };

/** Returns the keys of the Dockerfile's check that the stack's own does not replace. Docker merges the two by key. */
function inheritedKeys({ keys, built }: Service): [string, unknown][] {
  const own = dictOf(keys.healthcheck);
  const image = built?.stage?.healthcheck ?? {};
  const isOff = own.disable === true || textsOf(own.test ?? image["test"])[0] === "NONE";
  return Object.entries(image).filter(([key]) => !isOff && own[key] === undefined);
}

/** Gives a service the HEALTHCHECK of its Dockerfile, as far as the version of the stack can express it. */
export function withImageCheck(service: Service, { compose }: Stack): Service {
  const inherited = inheritedKeys(service).filter(([key]) => (SINCE[key] ?? 0) <= compose.minor);
  if (inherited.length === 0) return service;
  const { test, ...checkTiming }: Dict = Object.fromEntries(inherited);
  const env = new Map([...service.built!.stage!.env, ...service.env]);
  const healthcheck = {
    ...dictOf(service.keys.healthcheck),
    ...checkTiming,
    ...(test !== undefined && { test: textsOf(test).map((word) => withVariables(word, env)) }),
  };
  return { ...service, keys: { ...service.keys, healthcheck }, checkTiming };
}

/** Returns the lines of a service's Dockerfile that the lab does not apply, although they can change an outage. */
export function imageReplacements(service: Service): Replacement[] {
  const { name, keys, built, image, proxy } = service;
  const signal = built?.stage?.stopSignal;
  // A stand-in says nothing about the end of the real program anyway.
  const hasOtherSignal =
    proxy !== undefined &&
    signal !== undefined &&
    keys.stop_signal === undefined &&
    signal !== (stopSignalOf(image!) ?? "SIGTERM");
  return [
    ...inheritedKeys(service).map(([key]) => `health check's ${key}`),
    ...(hasOtherSignal ? ["STOPSIGNAL"] : []),
  ].map((setting) => ({
    what: `the ${setting} of the image of ${name}`,
    instead: "the default applies",
    effect: "failover",
  }));
}
