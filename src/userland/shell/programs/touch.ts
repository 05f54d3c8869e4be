/** touch of coreutils 9.1. Files have only a modification time. */
import { SEC } from "../../../engine/sim/sim.ts";
import { daysFromCivil, EPOCH_SECONDS, wallTimeAt } from "../../../engine/sim/wall-clock.ts";
import { UsageError } from "../../../util/errors.ts";
import { getopt, lastValue, type Options } from "../../text/utility.ts";
import { eachOperand, errorOf, syncBuiltin } from "../runtime/builtin.ts";
import type { RunningShell } from "../runtime/context.ts";
import { parseDate } from "./parse-date.ts";

/** `[[CC]YY]MMDDhhmm[.ss]` */
function stampOf(text: string, nowNs: number): number {
  const found = /^(\d\d)?(\d\d)?(\d\d)(\d\d)(\d\d)(\d\d)(?:\.(\d\d))?$/.exec(text);
  if (found === null) throw new UsageError(`touch: invalid date format ‘${text}’`, 1);
  const [, century, two, month, day, hour, minute, second = "0"] = found;
  const short = two ?? century;
  const [own, year] = [wallTimeAt(nowNs).year, Number(short)];
  const whole =
    two === undefined
      ? short === undefined
        ? own
        : year + (year < 69 ? 2000 : 1900)
      : Number(century + two);
  const seconds = Number(hour) * 3600 + Number(minute) * 60 + Number(second);
  return (daysFromCivil(whole, Number(month), Number(day)) * 86400 + seconds - EPOCH_SECONDS) * SEC;
}

function timeOf(options: Options, { fileView, context }: RunningShell): number | null {
  const { now: nowNs } = context.machine.kernel.sim;
  const [date, stamp, other] = ["d", "t", "r"].map((letter) => lastValue(options, letter));
  if (date !== undefined) return parseDate(date, nowNs);
  if (stamp !== undefined) return stampOf(stamp, nowNs);
  if (other === undefined) return null;
  const mtimeNs = fileView.mtimeNs(other);
  if (mtimeNs === null)
    throw new UsageError(`touch: failed to get attributes of '${other}': No such file or directory`, 1);
  return mtimeNs;
}

export const touch = syncBuiltin((shell, argv, io) => {
  const { fileView } = shell;
  const options = getopt("touch", argv, "acfmh", "drt", {
    "--no-create": "c",
    "--date": "d",
    "--reference": "r",
    "--no-dereference": "h",
  });
  const atNs = timeOf(options, shell);
  return eachOperand(io, options.operands, (name) => {
    const kind = fileView.kind(name);
    if (kind === null && options.flags.has("c")) return null;
    if (kind === null && name.endsWith("/"))
      return `touch: setting times of '${name}': No such file or directory`;
    return errorOf(`touch: cannot touch '${name}'`, () => {
      if (kind !== "directory") fileView.append(name, "");
      if (atNs !== null) fileView.files.setMtime(fileView.resolve(name), atNs);
    });
  });
});
