/** Connects Plot with Preact. */
import type { JSX } from "preact";
import { useEffect, useRef } from "preact/hooks";

/** Shows an element that Plot draws, and draws it again when `inputs` change. */
export function Drawing({ draw, inputs }: { draw: () => Element; inputs: readonly unknown[] }): JSX.Element {
  const box = useRef<HTMLDivElement>(null);
  useEffect(() => box.current?.replaceChildren(draw()), inputs);
  return <div class="figure" ref={box} />;
}
