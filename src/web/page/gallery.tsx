/** The start page: the labs of the site, and the work that this browser has stored. */

import { useState } from "preact/hooks";
import { countText } from "../../report/page/view.ts";
import type { Opened } from "../messages.ts";
import { type GalleryLab, matchingLabs, type Site } from "../site.ts";
import { commandsOf, titleOf } from "../work.ts";
import { Banner } from "./banner.tsx";
import { Button } from "./button.tsx";
import { HostInput } from "./host-input.tsx";
import { discardWork, draftAsWork, hrefOf, originalId, storedIds, storedWork } from "./storage.ts";

export function Gallery({
  site: { labs },
  error,
  onOpened,
}: {
  site: Site;
  error: string;
  onOpened: (opened: Opened) => void;
}) {
  const [first, ...others] = labs;
  const [search, setSearch] = useState("");
  const isSearching = search.trim() !== "";
  const shown = isSearching ? matchingLabs(labs, search) : others;
  document.title = "meshwire";
  return (
    <main class="gallery">
      {error !== "" && <Banner text={error} />}
      <div class="hero">
        <h1>meshwire</h1>
        <p>
          A Docker Swarm network in your browser, down to each packet. Type real commands, watch requests
          cross the overlay, and find out why they fail. Nothing leaves this page.
        </p>
        <div class="hero-actions">
          <a class="button primary" href={hrefOf(first.id)}>
            {first.group}: {first.title}
          </a>
          <a class="button" href="#new">
            New lab
          </a>
        </div>
      </div>
      <HostInput onOpened={onOpened} />
      <input
        type="search"
        aria-label="Search the labs"
        placeholder="Search by symptom, error or topic"
        value={search}
        onInput={(event) => setSearch(event.currentTarget.value)}
      />
      <p role="status">{isSearching && `${countText(shown.length, "lab")} found`}</p>
      {!isSearching && <StoredWork labs={labs} />}
      {[...new Set(shown.map(({ group }) => group))].map((group) => (
        <Group key={group} heading={group} labs={shown.filter((lab) => lab.group === group)} />
      ))}
    </main>
  );
}

function Group({ heading, labs }: { heading: string; labs: readonly GalleryLab[] }) {
  return (
    <div>
      <h2>{heading}</h2>
      <ul class="tiles">
        {labs.map(({ id, title, problem }) => (
          <li key={id}>
            <a href={hrefOf(id)}>
              {problem?.symptom ?? title}
              {problem !== undefined && <small>{problem.cause}</small>}
            </a>
          </li>
        ))}
      </ul>
    </div>
  );
}

function summaryOf(id: string, labs: readonly GalleryLab[]): { title: string; size: string } {
  try {
    const work = (storedWork(id) ?? draftAsWork(id))!;
    const title = labs.find((lab) => lab.id === originalId(id))?.title ?? titleOf(work);
    // The ID of a new lab or a copy has the time of its creation.
    const createdMs = id.match(/\d{13}/g)?.at(-1);
    const date = createdMs === undefined ? "" : `, started ${new Date(Number(createdMs)).toLocaleString()}`;
    const size = countText(commandsOf(work.journal).length, "command") + date;
    return { title: id === originalId(id) ? title : `${title} (copy)`, size };
  } catch (error) {
    return { title: id, size: (error as Error).message };
  }
}

function StoredWork({ labs }: { labs: readonly GalleryLab[] }) {
  const [ids, setIds] = useState(storedIds);
  if (ids.length === 0) return null;
  const discard = (id: string, title: string) => {
    if (!confirm(`Discard your commands and edits of "${title}"?`)) return;
    discardWork(id);
    setIds(storedIds());
  };
  return (
    <div>
      <h2>Continue your work</h2>
      <ul class="tiles">
        {ids.map((id) => {
          const { title, size } = summaryOf(id, labs);
          return (
            <li key={id}>
              <a href={hrefOf(id)}>
                {title}
                <small>{size}</small>
              </a>
              <Button aria-label={`Discard ${title}`} onClick={() => discard(id, title)}>
                Discard
              </Button>
            </li>
          );
        })}
      </ul>
    </div>
  );
}
