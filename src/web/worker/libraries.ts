/** The large libraries that few labs need. They are a script of their own, which `on-demand.ts` loads. */
export { gzip, Inflate, ungzip } from "pako";
export { RE2JS } from "re2js";
