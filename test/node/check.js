/** Stops an npm script that the system's Node.js cannot run. Plain JavaScript, because Node.js 20 cannot run TypeScript. */
const MIN_VERSION = 24;
const { node } = process.versions;

if (Number.parseInt(node, 10) < MIN_VERSION) {
  console.error(`The tests and benchmarks need Node.js ${MIN_VERSION}, but this is ${node}.`);
  process.exit(2);
}
