/** Formats times like strftime(3), for date(1), awk and printf. */
import { SEC } from "../../engine/sim/sim.ts";
import { daysFromCivil, EPOCH_SECONDS, formatCtime, two, wallTimeAt } from "../../engine/sim/wall-clock.ts";

export const WEEKDAYS = "Sunday Monday Tuesday Wednesday Thursday Friday Saturday".split(" ");
export const MONTHS =
  "January February March April May June July August September October November December".split(" ");

const blank = (n: number): string => String(n).padStart(2);

/** Returns the ISO 8601 year and week. A week belongs to the year that contains its Thursday. */
function isoWeek(year: number, yearDay: number, weekday: number): { year: number; week: number } {
  // Monday is 1.
  const day = weekday || 7;
  const week = Math.floor((yearDay - day + 10) / 7);
  if (week < 1) {
    const days = daysFromCivil(year, 1, 1) - daysFromCivil(year - 1, 1, 1);
    return isoWeek(year - 1, yearDay + days, weekday);
  }
  const days = daysFromCivil(year + 1, 1, 1) - daysFromCivil(year, 1, 1);
  return week === 53 && days - yearDay < 4 - day ? { year: year + 1, week: 1 } : { year, week };
}

function fieldsOf(atNs: number): Readonly<Record<string, string>> {
  const time = wallTimeAt(atNs);
  const { year, month, day, hour, minute, second, weekday } = time;
  const clock = `${two(hour)}:${two(minute)}:${two(second)}`;
  const half = hour < 12 ? "AM" : "PM";
  const yearDay = daysFromCivil(year, month, day) - daysFromCivil(year, 1, 1);
  const iso = isoWeek(year, yearDay + 1, weekday);
  const american = `${two(month)}/${two(day)}/${two(year % 100)}`;
  return {
    s: String(EPOCH_SECONDS + Math.floor(atNs / SEC)),
    N: String(time.nanosecond).padStart(9, "0"),
    Y: String(year),
    y: two(year % 100),
    C: two(Math.floor(year / 100)),
    G: String(iso.year),
    g: two(iso.year % 100),
    V: two(iso.week),
    U: two(Math.floor((yearDay + 7 - weekday) / 7)),
    W: two(Math.floor((yearDay + 7 - ((weekday + 6) % 7)) / 7)),
    q: String(Math.ceil(month / 3)),
    m: two(month),
    d: two(day),
    e: blank(day),
    H: two(hour),
    k: blank(hour),
    I: two(hour % 12 || 12),
    l: blank(hour % 12 || 12),
    M: two(minute),
    S: two(second),
    p: half,
    P: half.toLowerCase(),
    r: `${two(hour % 12 || 12)}:${clock.slice(3)} ${half}`,
    A: WEEKDAYS[weekday],
    a: WEEKDAYS[weekday].slice(0, 3),
    B: MONTHS[month - 1],
    b: MONTHS[month - 1].slice(0, 3),
    h: MONTHS[month - 1].slice(0, 3),
    u: String(weekday || 7),
    w: String(weekday),
    j: String(yearDay + 1).padStart(3, "0"),
    F: `${year}-${two(month)}-${two(day)}`,
    T: clock,
    X: clock,
    R: clock.slice(0, 5),
    D: american,
    x: american,
    c: formatCtime(time),
    Z: "UTC",
    z: "+0000",
    ":z": "+00:00",
    "::z": "+00:00:00",
    n: "\n",
    t: "\t",
    "%": "%",
  };
}

const DIRECTIVE = /%([-_0^#+]*)(\d*)[EO]?(:{0,2}z|[a-zA-Z%])/g;
const NUMBERS = "sYyCGgVUWqmdeHkIlMSuwj";

/** Formats a virtual time. Unknown conversions are copied unchanged. */
export function formatDate(format: string, atNs: number): string {
  const fields = fieldsOf(atNs);
  return format.replace(DIRECTIVE, (whole, marks: string, digits: string, letter: string) => {
    let text = fields[letter];
    if (text === undefined) return whole;
    if (letter === "N")
      return digits === "" ? text : text.padEnd(Number(digits), "0").slice(0, Number(digits));
    const isNumber = NUMBERS.includes(letter);
    const fill = marks.includes("_") || (!isNumber && !marks.includes("0")) ? " " : "0";
    const width = Number(digits) || (marks.includes("_") || marks.includes("0") ? text.length : 0);
    if (isNumber && /[-_0]/.test(marks)) text = text.replace(/^[0 ]+(?=.)/, "");
    if (marks.includes("^")) text = text.toUpperCase();
    if (marks.includes("#")) text = "pZ".includes(letter) ? text.toLowerCase() : text.toUpperCase();
    return marks.includes("-") ? text : text.padStart(width, fill);
  });
}
