/**
 * Pans and zooms the map. The map is in a scrolling element, so touch, the wheel and the keyboard pan it as they do any
 * page. This adds dragging with the mouse, and zooming around a point.
 */
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import type { Point, Size } from "./geometry.ts";

/** The map starts at a scale of at least 1, where its smallest labels have 11 px. */
const MAX_INITIAL_SCALE = 1.3;
const MIN_SCALE = 0.1;
const MAX_SCALE = 3;
/** A press that moves further than this is no click, in CSS pixels. */
const DRAG_DISTANCE = 4;
/** A point counts as visible if it is this far from the edges, in CSS pixels. */
const EDGE = 24;

interface Viewport {
  readonly scale: number;
  /** Multiplies the scale. The point of the window, by default the centre of the element, keeps its place. */
  zoom(factor: number, around?: Point): void;
  /** Shows the whole map. */
  fit(): void;
}

/** `focus` is the point of the map to keep in view. */
export function useViewport(
  box: { readonly current: HTMLElement | null },
  map: Size,
  room: Size,
  focus: Point | undefined,
): Viewport {
  const [chosen, setChosen] = useState<number | null>(null);
  const fitting = Math.min(MAX_INITIAL_SCALE, room.w / map.w, room.h / map.h);
  const scale = chosen ?? Math.max(1, fitting);
  const anchor = useRef<{ readonly point: Point; readonly around: Point } | null>(null);
  const origin = () => box.current!.querySelector("svg")!.getBoundingClientRect();
  const place = ([x, y]: Point, [left, top]: Point) =>
    box.current!.scrollBy(origin().left + x * scale - left, origin().top + y * scale - top);
  const centre = (): Point => {
    const { left, top, width, height } = box.current!.getBoundingClientRect();
    return [left + width / 2, top + height / 2];
  };
  const zoom = (factor: number, around = centre()) => {
    const { left, top } = origin();
    anchor.current = { point: [(around[0] - left) / scale, (around[1] - top) / scale], around };
    setChosen(Math.max(MIN_SCALE, Math.min(MAX_SCALE, scale * factor)));
  };
  useLayoutEffect(() => {
    if (anchor.current !== null) place(anchor.current.point, anchor.current.around);
    anchor.current = null;
  }, [scale]);
  useLayoutEffect(() => {
    if (focus === undefined) return;
    const { left, right, top, bottom } = box.current!.getBoundingClientRect();
    const [x, y] = [origin().left + focus[0] * scale, origin().top + focus[1] * scale];
    const within = (value: number, low: number, high: number) => Math.max(low, Math.min(high, value));
    // The text of a hop is to the right of its number.
    place(focus, [within(x, left + EDGE, (left + right) / 2), within(y, top + EDGE, bottom - EDGE)]);
  }, [focus?.[0], focus?.[1], room.w, room.h]);
  return { scale, zoom, fit: () => setChosen(fitting < 1 ? fitting : null) };
}

/** Returns the event handlers of the scrolling element. */
export function useGestures({ zoom }: Viewport) {
  const dragged = useRef(0);
  return {
    // Browsers report a pinch on a touchpad as the wheel with Ctrl.
    onWheel: (event: WheelEvent) => {
      if (!event.ctrlKey && !event.metaKey) return;
      event.preventDefault();
      zoom(Math.exp(-Math.max(-40, Math.min(40, event.deltaY)) / 200), [event.clientX, event.clientY]);
    },
    onPointerDown: () => {
      dragged.current = 0;
    },
    onPointerMove: (event: PointerEvent) => {
      if (event.pointerType !== "mouse" || event.buttons !== 1 || !(event.target instanceof SVGElement))
        return;
      dragged.current += Math.hypot(event.movementX, event.movementY);
      (event.currentTarget as HTMLElement).scrollBy(-event.movementX, -event.movementY);
    },
    onClickCapture: (event: MouseEvent) => {
      if (dragged.current > DRAG_DISTANCE) event.stopPropagation();
      dragged.current = 0;
    },
  };
}
