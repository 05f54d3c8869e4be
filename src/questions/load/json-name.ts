/** The names of places that the JSON of `load` has always had. Programs compare them, and people read `at`. */

/** Turns `n1/ctr-web.1` into `web.1 on n1`. A machine keeps its name. */
export const jsonNameOf = (place: string): string => place.replace(/^(.*?)\/(?:ctr-|pod-)?(.*)/, "$2 on $1");
