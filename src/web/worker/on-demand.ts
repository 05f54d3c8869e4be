/** Replaces the packages of `libraries.ts` in the worker's bundle, and downloads them at their first use. */
import { UsageError } from "../../util/errors.ts";
import type * as Libraries from "./libraries.ts";

const scope = globalThis as unknown as { libraries?: typeof Libraries; importScripts(url: string): void };

function load(): typeof Libraries {
  try {
    // A command cannot wait for a promise, and this call is synchronous.
    if (scope.libraries === undefined) scope.importScripts("libraries.js");
  } catch {
    throw new UsageError("cannot download web/libraries.js; check that the site's server still runs", 2);
  }
  return scope.libraries!;
}

export const RE2JS: object = new Proxy({}, { get: (_, key) => Reflect.get(load().RE2JS, key) });
export const Inflate: object = new Proxy(Object, {
  construct: (_, args) => Reflect.construct(load().Inflate, args),
});
export const gzip = (bytes: Uint8Array): Uint8Array => load().gzip(bytes);
export const ungzip = (bytes: Uint8Array): Uint8Array => load().ungzip(bytes);
