/** The Share button, and its dialog, which shows all that the link holds. */
import { useState } from "preact/hooks";
import { plural } from "../../util/plural.ts";
import type { Work } from "../work.ts";
import { Button } from "./button.tsx";
import type { LabClient } from "./lab-client.ts";
import { packWork } from "./share-link.ts";

function Part({ title, text }: { title: string; text: string }) {
  const lines = text.trimEnd().split("\n").length;
  return (
    <details>
      <summary>
        {title} ({plural(lines, "line")})
      </summary>
      <pre>{text}</pre>
    </details>
  );
}

function Contents({ work }: { work: Work }) {
  const commands = work.journal.flatMap((entry) =>
    "text" in entry ? `${entry.machine}$ ${entry.text}` : (entry.input.match(/.*(?=\n)/g) ?? []),
  );
  return (
    <div class="shared">
      <Part title={work.name} text={work.text} />
      {Object.entries(work.files).map(([name, text]) => (
        <Part key={name} title={name} text={text} />
      ))}
      {commands.length > 0 && <Part title="The commands that have run" text={commands.join("\n")} />}
    </div>
  );
}

export function Share({ client }: { client: LabClient }) {
  const [shared, setShared] = useState<{ work: Work; link: string | null } | null>(null);
  const { work } = client.open;
  const link = shared?.link ?? null;
  const share = () =>
    packWork({ ...work, earlierGuide: undefined }).then(
      (data) => setShared({ work, link: new URL(`#share=${data}`, location.href).href }),
      () => {
        setShared(null);
        client.update({ notice: "This lab is too large for a link. Download the lab file instead." });
      },
    );
  return (
    <>
      <Button onClick={client.open.hasUnfilteredFiles ? () => setShared({ work, link: null }) : share}>
        Share
      </Button>
      {shared !== null && (
        <dialog
          aria-labelledby="share-title"
          ref={(dialog) => void (dialog?.open === false && queueMicrotask(() => dialog.showModal()))}
          onClose={() => setShared(null)}
        >
          <h2 id="share-title">Share this lab</h2>
          <p>
            Anyone who has the link can read all of the following. Check it for secrets first, because a link
            cannot be revoked.
          </p>
          {client.open.isEdited && (
            <p class="banner">The link lacks your edit of the lab file, because you have not applied it.</p>
          )}
          {link === null && (
            <p class="banner">
              <span>
                This page cannot remove passwords and keys from files that you dropped. For a link with
                placeholders, run <code>meshwire web {work.name}</code> and share the lab from there.
              </span>
            </p>
          )}
          <Contents work={shared.work} />
          <form method="dialog">
            {link === null ? (
              <Button onClick={share}>Make a link with their secrets</Button>
            ) : (
              <>
                <input
                  aria-label="Link"
                  readOnly
                  value={link}
                  onFocus={(event) => event.currentTarget.select()}
                />
                <Button type="submit" isPrimary onClick={() => navigator.clipboard?.writeText(link)}>
                  Copy
                </Button>
              </>
            )}
            <Button type="submit">Close</Button>
          </form>
        </dialog>
      )}
    </>
  );
}
