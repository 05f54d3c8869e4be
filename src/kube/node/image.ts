/** Finds the image of a container. An unknown one is declared by the container's ports. */

import type { Notes } from "../../engine/core/notes.ts";
import type { ImageSpec } from "../../host/images/image-spec.ts";
import { assumedImage, findImage, type ImageTable, registryImage } from "../../host/images/images.ts";
import type { ContainerSpec } from "../api/schema.ts";

/** Returns null if the image is unknown and the container has no ports. */
export function imageOf(
  { image, ports = [], command = [], args = [] }: ContainerSpec,
  images: ImageTable,
  notes: Pick<Notes, "add">,
): ImageSpec | null {
  const known = findImage(images, image) ?? registryImage(image);
  if (known !== null) return known;
  const [tcp, udp] = ["TCP", "UDP"].map((wanted) => [
    ...new Set(ports.flatMap(({ protocol, containerPort }) => (protocol === wanted ? containerPort : []))),
  ]);
  const listed = [...tcp.map((port) => `${port}/tcp`), ...udp.map((port) => `${port}/udp`)].join(", ");
  // A declared image runs the script, which then lacks the image's own programs.
  const hasScript = /(^|\/)(ba|a)?sh$/.test(command[0] ?? args[0] ?? "");
  const effect =
    listed === ""
      ? "its pods do not start; give it a `containerPort`, or"
      : `a built-in server is assumed on its containerPort ${listed}; to confirm that,${hasScript ? " use a copy of the manifest without its shell script, and" : ""}`;
  notes.add(`the image ${image} is unknown, so ${effect} declare it under \`images:\` in the lab file`);
  return listed === "" ? null : assumedImage(image, tcp, udp);
}
