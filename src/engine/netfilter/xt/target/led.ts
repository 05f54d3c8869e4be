/** The LED target (libxt_LED.c, net/netfilter/xt_LED.c) triggers an LED. It has no effect here. */
import { parseNumber } from "../../../libxtables/names.ts";
import { parameterProblem } from "../../../libxtables/options.ts";
import { rejectRule } from "../checks.ts";
import { XT_CONTINUE, type XtTarget } from "../extension.ts";

export interface LedTarget {
  readonly name: "LED";
  readonly trigger: string;
  /** Milliseconds, or -1 for infinite. */
  readonly delay: number;
  readonly alwaysBlink: boolean;
}

/** Maximum length of the name after the `netfilter-` prefix. */
const MAX_TRIGGER = 16;
const MAX_DELAY = 0xffffffff;

function delay(text: string): number {
  if (text.slice(0, 3).toLowerCase() === "inf") return -1;
  const ms = parseNumber(text);
  if (ms === null || ms > MAX_DELAY) parameterProblem(`Delay value must be within range 0..${MAX_DELAY}`);
  return ms | 0;
}

const quoted = (text: string): string => `"${text.replace(/["\\]/g, "\\$&")}"`;

export const LED: XtTarget<LedTarget> = {
  name: "LED",
  family: "both",
  options: [
    { name: "led-trigger-id", arg: true, mandatory: true, maxLength: MAX_TRIGGER },
    { name: "led-delay", arg: true },
    { name: "led-always-blink", arg: false },
  ],
  init: () => ({ name: "LED", trigger: "", delay: 0, alwaysBlink: false }),
  parse: ({ name, value }) => {
    if (name === "led-trigger-id") return { trigger: value };
    return name === "led-delay" ? { delay: delay(value) } : { alwaysBlink: true };
  },
  cacheable: true,
  onlyLogs: true,
  save: ({ trigger, delay: ms, alwaysBlink }) =>
    ` --led-trigger-id ${quoted(trigger)}` +
    (ms > 0 ? ` --led-delay ${ms}` : ms === -1 ? " --led-delay inf" : "") +
    (alwaysBlink ? " --led-always-blink" : ""),
  print: ({ trigger, delay: ms, alwaysBlink }) =>
    ` led-trigger-id:${quoted(trigger)} led-delay:${ms === -1 ? "inf" : `${ms}ms`}` +
    (alwaysBlink ? " led-always-blink" : ""),
  check: ({ trigger }) => {
    if (trigger === "") rejectRule("LED");
  },
  run: () => () => XT_CONTINUE,
};
