/** A hook that tracks the size of an element. */
import { useLayoutEffect, useState } from "preact/hooks";
import type { Size } from "./map/geometry.ts";

/**
 * Returns the size in CSS pixels, scroll bars included, so that it does not change with the contents. A hidden element
 * keeps its last size, which starts as that of the window.
 */
export function useSize(box: { readonly current: HTMLElement | null }): Size {
  const [size, setSize] = useState({ w: innerWidth, h: innerHeight });
  useLayoutEffect(() => {
    const element = box.current;
    if (element === null) return;
    const measure = () => {
      const { width, height } = element.getBoundingClientRect();
      if (width > 0) setSize({ w: Math.floor(width), h: Math.floor(height) });
    };
    measure();
    const observer = new ResizeObserver(measure);
    observer.observe(element);
    return () => observer.disconnect();
  }, [box]);
  return size;
}
