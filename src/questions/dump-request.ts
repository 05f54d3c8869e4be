/** Adds to a lab of dumps the client and the stand-ins that a request needs. */

import { MS } from "../engine/sim/sim.ts";
import { parseIpNumber } from "../engine/wire/ip-number.ts";
import { reach } from "../inspect/reach/reach.ts";
import { addOutside } from "../lab/file/dumps.ts";
import type { LoadedLabFile } from "../lab/file/load.ts";
import { chooseStandIn } from "../lab/file/machine-import.ts";
import { LabFileRun } from "../lab/file/run.ts";
import { OUTSIDE } from "../lab/import/outside.ts";
import type { SurroundingOptions, Surroundings } from "../lab/import/surroundings.ts";
import type { MachineSpec } from "../lab/lab.ts";
import { ORCHESTRATORS } from "../lab/registry.ts";
import { UsageError } from "../util/errors.ts";
import { aText, type Option } from "./options.ts";

const forDumps = (value: string, help: string): Option<string> => aText(value, `for dumps, ${help}`);

export const PUBLIC_ADDRESS = forDumps(
  "public[=private]",
  "a host's public address, if its provider translates it (1:1 NAT)",
);

export const SURROUNDINGS = {
  source: { ...forDumps("address", "the source address of `outside`"), only: "program" },
  entrance: {
    ...forDumps("device", "the interface on which the packets of `outside` arrive"),
    only: "program",
  },
  publicAddress: { ...PUBLIC_ADDRESS, only: "program" },
} satisfies Record<keyof SurroundingOptions, Option>;

/** Reports whether a lab file declares a machine beside its dumps. */
const isDeclared = ({ imported, isInvented }: MachineSpec): boolean => imported === undefined && !isInvented;

/** Gives dumps the client `outside`, unless `from` names another or their lab file has one. */
export function withClient(loaded: LoadedLabFile, from?: string): LoadedLabFile {
  const { machines } = loaded.spec;
  const isDumped = machines.some(({ imported }) => imported?.standIns !== undefined);
  const isWanted =
    from === undefined
      ? !machines.some((one) => isDeclared(one) && !one.forward)
      : from.split("/")[0] === OUTSIDE;
  return isDumped && isWanted ? addOutside(loaded) : loaded;
}

const servicesQuery: Surroundings["servicesQuery"] = (dump) =>
  ORCHESTRATORS.find(({ dumps }) => dumps.isNode(dump))?.dumps.servicesQuery;

/** The search runs once for each port, in a lab of its own. */
function clientSearch(loaded: LoadedLabFile): Surroundings["otherClients"] {
  const known = new Map<string, string[]>();
  return (protocol, source, to, port) => {
    const ranges = known.getOrInsertComputed(`${protocol} ${to} ${port}`, () => {
      const { lab } = new LabFileRun(loaded, { traces: false, recordRun: false }).live;
      lab.wait(100 * MS);
      const query = { from: OUTSIDE, source: "any", sourcePorts: "32768-60999" };
      const admitted = reach(lab, { ...query, protocol, to, ports: `${port}` }).rows.filter(({ outcomes }) =>
        outcomes.some(({ verdict }) => ["open", "leaves", "unknown"].includes(verdict)),
      );
      return [...new Set(admitted.flatMap(({ sources }) => sources))];
    });
    const hasSource = (range: string): boolean => {
      const [own, first, last = first] = [source, ...range.split("-")].map((text) => parseIpNumber(text)!);
      return first <= own && own <= last;
    };
    return ranges.some(hasSource) ? [] : ranges;
  };
}

/** Adds the stand-ins for a command of `machine`. A lab without dumped sockets stays as it is. Throws UsageError for a misplaced option. */
export function withSurroundings(
  loaded: LoadedLabFile,
  machine: string,
  command: string,
  { source, entrance, publicAddress }: SurroundingOptions = {},
): LoadedLabFile {
  const hosts = loaded.spec.machines.filter(({ imported }) => imported?.standIns !== undefined);
  if (hosts.length === 0) {
    if ((source ?? entrance ?? publicAddress) === undefined) return loaded;
    throw new UsageError("--source, --entrance and --public-address need dumps instead of a lab file", 2);
  }
  const isFromOutside = machine === OUTSIDE;
  if (!isFromOutside && (source ?? entrance) !== undefined)
    throw new UsageError("--source and --entrance describe the client `outside`; leave out --from", 2);
  // The routers of a lab file take the place of the invented ones.
  const isComplete = !isFromOutside && publicAddress === undefined && loaded.spec.machines.some(isDeclared);
  const plain = isComplete ? loaded : addOutside(loaded);
  const router = plain.spec.machines.find(({ isInvented }) => isInvented);
  const machines = plain.spec.machines.map(
    (one): MachineSpec =>
      one.imported === undefined
        ? { ...one, forward: one.forward || (one === router && publicAddress !== undefined) }
        : {
            ...one,
            imported: { ...one.imported, entrance, standIns: { except: [], choose: chooseStandIn } },
          },
  );
  if (isComplete) return { ...plain, spec: { ...plain.spec, machines } };
  const otherClients = clientSearch(plain);
  const surroundings = {
    command,
    isFromOutside,
    source,
    entrance,
    publicAddress,
    otherClients,
    servicesQuery,
  };
  return { ...plain, spec: { ...plain.spec, machines, surroundings } };
}
