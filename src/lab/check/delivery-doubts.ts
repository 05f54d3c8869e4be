/** The doubts of a verdict that rests on packets which arrived. */
import type { Lab } from "../lab.ts";
import { filterDoubts } from "../reach/doubts.ts";
import type { Doubt } from "../verdict.ts";

/** Returns the doubts about the set-up, and the filters that are not modelled and might have dropped the packets. */
export const deliveryDoubts = (lab: Lab): Doubt[] => [...lab.doubts(), ...filterDoubts(lab)];
