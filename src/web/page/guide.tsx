/** The prose of the lab file, with a button for each of its commands. */
import { useLayoutEffect, useMemo, useRef } from "preact/hooks";
import { useSize } from "../../report/page/use-size.ts";
import { countText } from "../../report/page/view.ts";
import { guideIndexes, nextGuideIndex } from "../work.ts";
import { once } from "./apply-button.tsx";
import { Button } from "./button.tsx";
import { CommandText } from "./command-text.tsx";
import type { LabClient } from "./lab-client.ts";
import { renderMarkdown } from "./markdown.tsx";

const runTo = (client: LabClient, index: number) => once(() => client.post({ kind: "run-guide", index }));

/** Offers to run the rest of the lab file. */
export function RemainingCommands({ client }: { client: LabClient }) {
  const { work, guide } = client.state;
  const count = guide.length - nextGuideIndex(work.journal);
  if (count <= 0) return null;
  return (
    <p class="remaining">
      The lab file has {countText(count, "command")} left to run.{" "}
      <Button onClick={runTo(client, guide.length)}>Run all remaining commands</Button>
    </p>
  );
}

export function Guide({ client }: { client: LabClient }) {
  const { work, guide } = client.state;
  const article = useRef<HTMLElement>(null);
  // A request can take height from the guide, which must not hide the command that was just clicked.
  useLayoutEffect(
    () => void article.current!.querySelector(":focus")?.scrollIntoView({ block: "nearest" }),
    [useSize(article).h],
  );
  const content = useMemo(() => {
    const done = new Set(guideIndexes(work.journal));
    const indexes = [...guide.keys()];
    const next = nextGuideIndex(work.journal);
    const fence = (text: string, line: number) => {
      const inBlock = indexes.filter((index) => guide[index].block === line);
      if (inBlock.length === 0) return <pre tabIndex={0}>{text}</pre>;
      return (
        <div class="commands">
          {inBlock.map((index) => (
            <button
              type="button"
              key={index}
              class={done.has(index) ? "done" : index === next ? "next" : ""}
              title={index > next ? "Run this command and those above it" : "Run this command"}
              onClick={runTo(client, index)}
            >
              <CommandText {...guide[index]} />
            </button>
          ))}
        </div>
      );
    };
    return renderMarkdown(work.text, fence);
  }, [client, work, guide]);
  return (
    <article class="guide" tabIndex={0} aria-label="Guide" ref={article}>
      {guide.length > 0 && <p class="hint">Click a command to run it, or type your own in a terminal.</p>}
      {content}
      <RemainingCommands client={client} />
    </article>
  );
}
