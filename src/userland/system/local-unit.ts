/** The user's own units in /etc/systemd/system. Only a one-shot service with one command of plain words is modelled. */

import type { Files } from "../../host/fs/file-system.ts";
import type { Unit } from "../command/unit.ts";

export const CLUSTER_UNITS = ["docker", "k3s", "k3s-agent"];

export interface LocalUnit extends Unit {
  /** It is ordered before Docker or k3s. */
  readonly isEarly: boolean;
}

/** The keys that only describe or order a unit, and those that {@link localUnit} reads. */
const KEY = /^(?:Description|Wants|After|Before|WantedBy|RemainAfterExit|Type|ExecStart)=/;

const settingsOf = (name: string, files: Files): string[] =>
  (files.get(`/etc/systemd/system/${name}.service`) ?? "").split("\n").filter((line) => /^[^#;[]/.test(line));

/** Returns what would make a unit's file a modelled one, as an imperative. Returns nothing without a file. */
export function unitAdvice(name: string, files: Files): string | undefined {
  const lines = settingsOf(name.replace(/\.service$/, ""), files);
  const key = lines.find((line) => !KEY.test(line))?.match(/^\w+=/)?.[0];
  if (key !== undefined) return `remove ${key} from its file`;
  return lines.length === 0 ? undefined : "use Type=oneshot, and one ExecStart= without quotes or variables";
}

/** Returns undefined if the unit has no file, or one that is not modelled. */
export function localUnit(name: string, files: Files): LocalUnit | undefined {
  const lines = settingsOf(name, files);
  const valuesOf = (key: string): string[] =>
    lines.filter((line) => line.startsWith(`${key}=`)).map((line) => line.slice(key.length + 1));
  const [, mayFail, command] = /^(-?)([\w/][\w ,./:=-]*)$/.exec(valuesOf("ExecStart").join("\n")) ?? [];
  if (
    command === undefined ||
    valuesOf("Type").join() !== "oneshot" ||
    !lines.every((line) => KEY.test(line))
  )
    return undefined;
  return {
    name,
    description: valuesOf("Description").at(-1) ?? name,
    docs: [],
    start: ["sh", "-c", mayFail === "" ? command : `${command} || true`],
    isEarly: valuesOf("Before").some((units) =>
      CLUSTER_UNITS.some((one) => units.split(" ").includes(`${one}.service`)),
    ),
  };
}
