/** The benchmarks of `npm run bench`, with what each measures. It imports no engine code, so that `--list` is quick. */

/** The default benchmarks. Each gives one row with the flow cache and one without. */
export const PATHS = {
  bridge: "a host that routes to a container, through a bridge and a veth",
  nat: "a router with conntrack and MASQUERADE",
  ipvs: "an IPVS load balancer in NAT mode, with two real servers",
  vxlan: "VXLAN encapsulation, a link, and decapsulation",
  ipsec: "an IPsec tunnel by policy; the flow cache skips unread encryption",
  mesh: "Swarm's whole routing mesh: DNAT, IPVS, SNAT, bridges and VXLAN",
  pcap: "the mesh, captured on 13 interfaces; a file, against pcap-writer",
} as const;

export const OTHERS = {
  udp: "small and large UDP frames through the mesh, also captured",
  echo: "UDP round trips through the mesh; each counts as two packets",
  tcp: "64 TCP connections through the mesh; ACKs count as packets",
  floor: "the links and the socket queue alone, while machines do nothing",
  "new-flows": "the first packets of 50,000 UDP flows through the mesh",
  stages: "single calls, such as a route lookup, on the tables of the mesh",
  legs: "packets through one part of the mesh",
  rules: "one pass through iptables rules that must be tested one by one",
  "rule-index": "one lookup in the index of a long chain, which skips its rules",
  flows: "packets of up to 50,000 known flows through the mesh",
  conntrack: "one lookup among up to a million conntrack entries",
  labs: "one run of a whole lab file",
  joins: "one node that joins a swarm, in `meshwire run`",
  "lib-setup": "the library: one host, rule, route or other object of many",
  "lib-send": "the library: one packet or connection, also in large networks",
  "lib-capture": "the library: one frame of a capture, from recording to replay",
  "lib-labs": "the library: one swarm of `createLab`, or one call in it",
} as const;

export const BENCHMARKS = { ...PATHS, ...OTHERS };

export type PathName = keyof typeof PATHS;
export type OtherName = keyof typeof OTHERS;
export type Name = PathName | OtherName;

/** These run with V8's default flags, as a user's program does. */
export const isLibrary = (name: string): boolean => name.startsWith("lib-");

export const isPath = (name: string): name is PathName => Object.hasOwn(PATHS, name);
