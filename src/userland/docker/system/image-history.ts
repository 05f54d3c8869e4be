/** docker history (cli/command/image/history.go): the build steps that an image spec implies. */

import type { ImageSpec } from "../../../host/images/image-spec.ts";
import { DockerError } from "../../../swarm/errors/docker-error.ts";
import type { ToolOutput } from "../../command/tool.ts";
import { type DockerCommand, ok } from "../command.ts";
import { type Column, ellipsis, listing } from "../table.ts";

interface Step {
  readonly id: string;
  readonly by: string;
}

const execForm = (list: readonly string[]): string =>
  `[${list.map((word) => JSON.stringify(word)).join(" ")}]`;

/** Returns the Dockerfile instructions that the image spec implies, last first. */
function stepsOf({ id, cmd, entrypoint, exposed }: ImageSpec): Step[] {
  const lines = [
    ...(cmd.length === 0 ? [] : [`CMD ${execForm(cmd)}`]),
    ...exposed.map((port) => `EXPOSE ${port.replace("/tcp", "")}`).reverse(),
    ...(entrypoint.length === 0 ? [] : [`ENTRYPOINT ${execForm(entrypoint)}`]),
  ];
  return lines.map((line, i) => ({ id: i === 0 ? id : "<missing>", by: `/bin/sh -c #(nop)  ${line}` }));
}

const BY_WIDTH = 45;
const columns = (noTrunc: boolean): readonly Column<Step>[] => [
  {
    field: "ID",
    heading: "IMAGE",
    cell: ({ id }) => (id.startsWith("<") ? id : noTrunc ? `sha256:${id}` : id.slice(0, 12)),
  },
  { field: "CreatedSince", heading: "CREATED", cell: () => "N/A" },
  { field: "CreatedBy", heading: "CREATED BY", cell: ({ by }) => (noTrunc ? by : ellipsis(by, BY_WIDTH)) },
  { field: "Size", heading: "SIZE", cell: () => "0B" },
  { field: "Comment", heading: "COMMENT", cell: () => "" },
];

export const history: DockerCommand = {
  usage: "[OPTIONS] IMAGE",
  short: "Show the known build steps of an image",
  flags: ["format=", "human,H", "no-trunc", "quiet,q", "+platform=!"],
  run(flags, { dockerd }): ToolOutput {
    const image = dockerd.findImage(flags.args[0]);
    if (image === null) throw new DockerError(`No such image: ${flags.args[0]}`);
    const shown = ["ID", "CreatedSince", "CreatedBy", "Size", "Comment"];
    const list = { columns: columns(flags.on("no-trunc")), shown };
    return ok(listing(list, stepsOf(image), flags));
  },
};
