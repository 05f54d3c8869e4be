/** The entry point of the bundle that draws `--report NAME.svg`. Each function returns the text of an SVG file. */

export { benchImage } from "./bench.ts";
export { loadImage } from "./load.ts";
export { mapImage } from "./map.ts";
