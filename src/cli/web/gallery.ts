/** Reads the labs of the gallery from the package: the tutorials, the examples and the known problems. */
import { readdirSync } from "node:fs";
import { basename, join } from "node:path";
import { loadLabFile } from "../../lab/file/load.ts";
import type { GalleryLab } from "../../web/site.ts";
import { newWork, titleOf } from "../../web/work.ts";
import { readText } from "../io/files.ts";
import { PACKAGE_ROOT } from "../package-root.ts";

const STARTER = "src/docs/tutorials/first-lab.md";
const TUTORIALS = ["src/docs/tutorials/two-datacenters.md"];
const LESSON = "captures/ingress.md";
const TUTORIAL_NOTE =
  "*In place of the `npx meshwire` commands, watch the map, or type `check` or `trace COMMAND` in a terminal.*";
const EXAMPLES = "captures";
const PROBLEMS = "captures/problems";

/** The headings for the known problems. A problem goes under the first one that matches its symptom. */
const SYMPTOM_GROUPS: readonly (readonly [heading: string, symptom: RegExp])[] = [
  [
    "Only some requests fail, or they are slow",
    /every (second|third)|some requests|under load|\d seconds|table full|scale/i,
  ],
  ["Connections break", /reset|\bbreak|empty reply|never arrives|replies stop/i],
  ["Large transfers hang", /\blarge/i],
  ["Connections are refused", /\brefuse/i],
  ["The client's address is lost", /come from/i],
  ["An encrypted overlay fails", /encrypted/i],
  ["Traffic between nodes fails", /overlays? fail|crosses an overlay|VXLAN|worker|joins|between nodes/i],
  ["A port or host is unreachable", /unreachable|times? out|hangs|not (from|reach|reply)/i],
  ["Other symptoms", /./],
];

const read = (path: string) => readText(join(PACKAGE_ROOT, path));

function galleryLab(path: string, group: string, text = read(path), setup = 0): GalleryLab {
  const work = newWork({ name: basename(path), text, files: {} }, setup);
  return { id: basename(path, ".md"), title: titleOf(work), group, work };
}

/** The first code block of the starter forms its swarm, and runs when the lab opens. */
function starterLab(): GalleryLab {
  const text = tutorialLab(read(STARTER));
  const { commands } = loadLabFile(STARTER, text).labFile;
  return galleryLab(
    STARTER,
    "Start here",
    text,
    commands.filter(({ block }) => block === commands[0].block).length,
  );
}

/**
 * Converts a tutorial into the lab file that it tells its reader to write. The blocks to append become part of the
 * text, and the commands for the reader's own computer become plain text. Text between `<!-- local -->` and
 * `<!-- /local -->` does not apply in a browser.
 */
function tutorialLab(tutorial: string): string {
  const [frontMatter] = /^---\n.*?^---\n/ms.exec(tutorial)!;
  const body = tutorial
    .replace(/^<!-- local -->\n.*?^<!-- \/local -->\n+/gms, "")
    .replace(/^```console\n(?=\$ )/gm, "```text\n")
    .replace(/^(`{3,})markdown \S+\n(.*?)^\1\n/gms, (_block, _fence, content: string) =>
      content.replace(frontMatter, () => `\`\`\`yaml\n${frontMatter}\`\`\`\n`),
    );
  return `${frontMatter}${TUTORIAL_NOTE}\n\n${body}`;
}

/** Returns the problem labs by symptom. Their index has a table of symptoms for each topic. */
function problemLabs(): GalleryLab[] {
  const labs = new Map<string, GalleryLab>();
  for (const section of read(`${PROBLEMS}/README.md`).split(/^## /m).slice(1))
    for (const [, symptom, cause, name] of section
      .replaceAll("`", "")
      .matchAll(/^\| (.+?) \| \[(.+)\]\(([\w-]+\.md)\)/gm)) {
      const problem = { symptom, cause, topic: section.split("\n")[0] };
      const [group] = SYMPTOM_GROUPS.find(([, pattern]) => pattern.test(symptom))!;
      if (!labs.has(name)) labs.set(name, { ...galleryLab(`${PROBLEMS}/${name}`, group), problem });
    }
  return SYMPTOM_GROUPS.flatMap(([heading]) => [...labs.values()].filter(({ group }) => group === heading));
}

export function galleryLabs(): GalleryLab[] {
  const examples = readdirSync(join(PACKAGE_ROOT, EXAMPLES))
    .filter((name) => /^[a-z-]+\.md$/.test(name))
    .map((name) => `${EXAMPLES}/${name}`)
    .filter((path) => path !== LESSON);
  return [
    starterLab(),
    galleryLab(LESSON, "Tutorials"),
    ...TUTORIALS.map((path) => galleryLab(path, "Tutorials", tutorialLab(read(path)))),
    ...problemLabs(),
    ...examples.sort().map((path) => galleryLab(path, "Examples")),
  ];
}
