/**
 * The entry point of the page. The URL fragment selects the gallery, a lab (`#lab=ID`), a new lab (`#new`),
 * a dump or rule file (`#host`) or shared work (`#share=DATA`).
 */

import { render } from "preact";
import type { HostFile } from "../messages.ts";
import { NEW_LAB } from "../new-lab.ts";
import type { Site } from "../site.ts";
import { showsReport } from "./captures.ts";
import { Gallery } from "./gallery.tsx";
import { HostPage } from "./host-page.tsx";
import { LabPage } from "./lab-page.tsx";
import { unpackWork } from "./share-link.ts";
import { draftAsWork, storedWork, storeWork } from "./storage.ts";

const root = document.getElementById("page")!;

let host: HostFile | null = null;

function openHost(file: HostFile): void {
  host = file;
  if (location.hash !== "#host") history.pushState(null, "", "#host");
  render(<HostPage file={file} />, root);
}

async function route(site: Site): Promise<void> {
  const fragment = new URLSearchParams(location.hash.slice(1));
  const shared = fragment.get("share");
  const id = location.hash === "" ? site.home : fragment.get("lab");
  try {
    if (fragment.has("host") && host !== null) openHost(host);
    else if (shared !== null || fragment.has("new")) {
      const work = shared === null ? NEW_LAB : await unpackWork(shared);
      const newId = `${shared === null ? "new" : "shared"}-${Date.now()}`;
      // From now on, a reload continues with the user's own commands.
      if (storeWork(newId, work)) history.replaceState(null, "", `#lab=${newId}`);
      render(
        <LabPage key={newId} id={newId} initial={work} original={work} startsInEditor={shared === null} />,
        root,
      );
    } else if (id !== null) {
      const original = site.labs.find((lab) => lab.id === id)?.work;
      const work = storedWork(id) ?? original ?? draftAsWork(id);
      if (work === null)
        throw new Error("This browser does not have that lab. Use Share to make a link to a lab.");
      render(<LabPage key={id} id={id} initial={work} original={original ?? work} />, root);
    } else render(<Gallery site={site} error="" onHost={openHost} />, root);
  } catch (error) {
    render(<Gallery site={site} error={(error as Error).message} onHost={openHost} />, root);
  }
}

fetch("site.json").then(
  async (response) => {
    const site = (await response.json()) as Site;
    root.replaceChildren();
    addEventListener("hashchange", () => showsReport() || route(site));
    await route(site);
  },
  () => root.replaceChildren("This site cannot run from a file. Open it through a web server."),
);
