import { availableParallelism } from "node:os";
import { configDefaults, defineConfig } from "vitest/config";
import { SkipSummary } from "./support/skip-summary.ts";

/** What `npm run test:unit` runs. These tests need neither the bundle nor an outside program. */
const UNIT_DIRECTORIES = "util,engine,host,analysis,userland";

/** What `npm run test:long` runs, and `npm test` leaves out. */
const LONG = ["test/**/*.long.test.ts"];

export default defineConfig(({ mode }) => ({
  test: {
    root: ".",
    ...(mode === "unit"
      ? {
          include: [`test/{${UNIT_DIRECTORIES}}/**/*.test.ts`, "test/tidy.test.ts"],
          env: { UNIT_TESTS: "1" },
        }
      : {
          include: mode === "long" ? LONG : ["test/**/*.test.ts", "src/docs/examples/*.test.ts"],
          globalSetup: ["test/support/global-setup.ts"],
        }),
    exclude: [...configDefaults.exclude, ...(mode === "short" || mode === "unit" ? LONG : [])],
    setupFiles: ["test/support/compile-cache.ts", "test/support/native-crypto.ts"],
    reporters: [...configDefaults.reporters, new SkipSummary()],
    testTimeout: 300_000,
    hookTimeout: 120_000,
    // The default of one second is too short for a browser on a busy machine.
    expect: { poll: { timeout: 60_000 } },
    // Starting a program copies the page tables of its parent, which threads would share and make larger.
    pool: "forks",
    // The stack of a thread. The sources need more than the bundle to reach the shell's limits on nesting.
    execArgv: ["--stack-size=3900"],
    // The default leaves one core free. The extra worker fills the time that others wait for programs.
    maxWorkers: availableParallelism() + 1,
    // Test files share a worker's modules: labs are independent, and reloading the library doubles the run time.
    isolate: false,
    // Node.js imports the sources itself. Vite's runner turns each use of an import into a getter call, which
    // slows the engine down.
    experimental: { viteModuleRunner: false, nodeLoader: false },
  },
}));
