/**
 * The entry point of the page. The URL fragment selects the gallery, a lab (`#lab=ID`), a new lab (`#new`),
 * dropped files (`#files`) or shared work (`#share=DATA`).
 */

import { render } from "preact";
import { ignoringErrors } from "../../util/unless-thrown.ts";
import type { Opened } from "../messages.ts";
import { NEW_LAB } from "../new-lab.ts";
import type { Site } from "../site.ts";
import { newWork, type Work } from "../work.ts";
import { Gallery } from "./gallery.tsx";
import { HostPage } from "./host-page.tsx";
import { LabPage } from "./lab-page.tsx";
import { unpackWork } from "./share-link.ts";
import { showReport, showsReport } from "./show-report.ts";
import { draftAsWork, OpenWork, originalId, storedWork } from "./storage.ts";

const root = document.getElementById("page")!;

/** Opens work that the site does not have, under a new ID. A new lab is stored only when it changes. */
function openNew(kind: "new" | "shared" | "file", work: Work): void {
  const open = new OpenWork(`${kind}-${Date.now()}`, work);
  open.isInUrl = false;
  if (kind !== "new") open.save();
  render(<LabPage key={open.id} open={open} original={work} startsInEditor={kind === "new"} />, root);
}

function showFiles(opened: Opened): void {
  if (opened.kind === "report") showReport(opened.report);
  else if (opened.kind === "hosts") render(<HostPage files={opened.files} />, root);
  else openNew("file", newWork(opened.lab, Number.MAX_SAFE_INTEGER));
}

/** The tab's history keeps the files over a reload, unless they are too large for it. */
function openFiles(opened: Opened): void {
  history.pushState(null, "", "#files");
  ignoringErrors(() => history.replaceState(opened, ""));
  showFiles(opened);
}

async function route(site: Site): Promise<void> {
  const fragment = new URLSearchParams(location.hash.slice(1));
  const shared = fragment.get("share");
  const id = location.hash === "" ? site.home : fragment.get("lab");
  try {
    if (fragment.has("files") && history.state !== null) showFiles(history.state);
    else if (shared !== null) openNew("shared", await unpackWork(shared));
    else if (fragment.has("new")) openNew("new", NEW_LAB);
    else if (id !== null) {
      const original = site.labs.find((lab) => lab.id === originalId(id))?.work;
      const work = storedWork(id) ?? original ?? draftAsWork(id);
      if (work === null)
        throw new Error("This browser does not have that lab. Use Share to make a link to a lab.");
      render(<LabPage key={id} open={new OpenWork(id, work)} original={original ?? work} />, root);
    } else render(<Gallery site={site} error="" onOpened={openFiles} />, root);
  } catch (error) {
    render(<Gallery site={site} error={(error as Error).message} onOpened={openFiles} />, root);
  }
}

fetch("site.json").then(
  async (response) => {
    const site = (await response.json()) as Site;
    addEventListener("hashchange", () => (showsReport() ? location.reload() : route(site)));
    await route(site);
  },
  () => root.replaceChildren("This site cannot run from a file. Open it through a web server."),
);
