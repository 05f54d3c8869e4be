/** Words the warning that starts the answer, and with which the script stops, if a plan deletes volumes. */

import { DISCARD_VARIABLE, type Discard } from "../../check/deployment/deployment.ts";
import { groupBy } from "../../util/group-by.ts";
import { listText } from "../../util/list-text.ts";
import { wrap } from "../../util/wrap.ts";

const namesOf = (discards: readonly Discard[]): string[] => discards.map(({ service }) => service);

export function discardLines(discards: readonly Discard[]): string[] {
  const names = namesOf(discards);
  const backups = groupBy(discards, ({ backup = "" }) => backup).flatMap((group) => {
    const [{ backup }] = group;
    const services = listText(namesOf(group));
    return backup === undefined
      ? []
      : [wrap(`For ${services}, with its container as ID:`, ""), `  ${backup}`];
  });
  return [
    wrap(
      `The plan deletes the data of ${listText(names)}, because a new task gets a new, empty volume. Stop all writes, and save the data with the service's own tool.`,
      "",
    ),
    ...backups,
    "The plan's script changes nothing until you name each service whose data may go:",
    `  export ${DISCARD_VARIABLE}=${names.join()}`,
  ].flatMap((text) => text.split("\n"));
}
