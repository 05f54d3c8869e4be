/** Creates a temporary project in which the manual's examples run as they do for a user who installed meshwire. */
import { chmodSync, cpSync, mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { findPaths, ROOT } from "./pages.ts";

/** Links the built checkout into the project, and adds vitest, ip-num and an `npx` that starts meshwire. */
export function installInto(project: string): void {
  const modules = join(project, "node_modules");
  mkdirSync(modules);
  symlinkSync(ROOT, join(modules, "meshwire"), "junction");
  writeFileSync(join(project, "package.json"), JSON.stringify({ type: "module" }));
  for (const name of ["vitest", "ip-num"])
    symlinkSync(join(ROOT, "node_modules", name), join(modules, name), "junction");

  const npx = join(modules, ".bin/npx");
  mkdirSync(join(modules, ".bin"));
  const start = `exec "${process.execPath}" "${join(ROOT, "src/cli/bin.js")}" "$@"`;
  writeFileSync(npx, `#!/bin/sh\n[ "$1" = meshwire ] || exit 127\nshift\n${start}\n`);
  chmodSync(npx, 0o755);
}

/** Creates a directory that has the shipped lab files at the paths that they have in a clone. */
export function addDirectory(directory: string): void {
  // vitest leaves an installed package to Node.js, but would spend 20 s on transforming a linked one.
  const config = "export default { test: { server: { deps: { external: [/\\/dist\\//] } } } };";
  writeFileSync(join(directory, "vitest.config.js"), config);
  for (const path of findPaths("captures/**/*.md", "captures/*.pcap", "captures/*.pcap.gz"))
    cpSync(join(ROOT, path), join(directory, path));
}
