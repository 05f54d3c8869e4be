/** Draws grouped bars with their spreads. They are HTML, so that the browser makes room for every label. */

import type { JSX } from "preact";
import { groupBy } from "../../../util/group-by.ts";
import { strokeOf, valueText } from "./charts.ts";
import type { Point } from "./data.ts";

export function Bars({ points }: { points: readonly Point[] }): JSX.Element {
  const longest = Math.max(...points.map(({ max }) => max)) || 1;
  const length = (value: number): string => `${(100 * value) / longest}%`;
  return (
    <div class="bars">
      {groupBy(points, ({ series }) => series).map((group) => (
        <div class="group" key={group[0].series}>
          {group[0].series && <div class="name soft">{group[0].series}</div>}
          {group.map(({ x, label, median, min, max }, i) => (
            <div class="bar" key={i}>
              <span>{label}</span>
              <span class="track">
                <span class="fill" style={{ width: length(median), background: strokeOf(x).stroke }} />
                <span class="range" style={{ left: length(min), width: length(max - min) }} />
              </span>
              <span class="number">{valueText(group[i])}</span>
            </div>
          ))}
        </div>
      ))}
    </div>
  );
}
