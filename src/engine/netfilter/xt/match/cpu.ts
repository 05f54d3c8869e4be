/** The cpu match (libxt_cpu.c, net/netfilter/xt_cpu.c). Emulated machines have only CPU 0. */
import { numberOption } from "../../../libxtables/values.ts";
import { matchIf, type XtMatch } from "../extension.ts";
import { not } from "../packet.ts";

export interface CpuMatch {
  readonly name: "cpu";
  readonly cpu: number;
  readonly invert: boolean;
}

export const CPU: XtMatch<CpuMatch> = {
  name: "cpu",
  family: "both",
  options: [{ name: "cpu", arg: true, invert: true, mandatory: true }],
  init: () => ({ name: "cpu", cpu: 0, invert: false }),
  parse: (opt) => ({ cpu: numberOption("cpu", opt, 0, 0xffffffff), invert: opt.invert }),
  pure: true,
  cacheable: true,
  reads: () => "path",
  save: ({ cpu, invert }) => `${not(invert)} --cpu ${cpu}`,
  print: ({ cpu, invert }) => ` cpu ${invert ? "! " : ""}${cpu}`,
  run: ({ cpu, invert }) => {
    const result = matchIf((cpu === 0) !== invert);
    return () => result;
  },
};
