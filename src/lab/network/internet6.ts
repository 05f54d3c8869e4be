/** Recognizes requests for the internet over IPv6, which the uplink of a script does not reach. */

import { formatIp } from "../../engine/wire/ip-address.ts";
import type { Lab } from "../lab.ts";
import { SCRIPT_HOST } from "../sender.ts";
import { addressesIn, contains } from "./underlay.ts";

/** Reports whether an address is on the IPv6 internet. Scripts use the prefix for documentation for their own networks. */
export const isOnInternet6 = (lab: Lab, address: number): boolean =>
  /^(?!2001:db8:)[23][\da-f]{3}:/.test(formatIp(address)) &&
  !lab
    .machine(SCRIPT_HOST)
    .kernel.namespaces.flatMap(addressesIn)
    .some((own) => contains(own, address));

/** Reports whether the words of a command ask for the IPv6 address of a name. */
export const selectsIp6 = (words: readonly string[]): boolean =>
  words.some((word) =>
    /^(?:-[a-z]*6[a-z]+\d*|-[sfvnqlk]*6|--ipv6|--inet6-only|(?:ping|traceroute)6|(?:-\w+=)?aaaa)$/i.test(
      word,
    ),
  );
