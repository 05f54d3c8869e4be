/** The state of the allowlist for one set of files: the values that it has replaced, and the variables that packets need. */

export const PLACEHOLDER = "redacted";

/** `$NAME`, `${NAME}` or Kubernetes' `$(NAME)`. */
const VARIABLE = /\$[{(]?([a-z_]\w*)/gi;
/** A password can start with `$`, so a name without brackets must be in upper case. */
const ONLY_VARIABLE = /^\$\$?(?:\{\w+\}|\(\w+\)|[A-Z_][A-Z_\d]*)$/;
const WITH_DEFAULT = /^(\$\$?\{\w+:?[-?])([^}]*)\}$/;

export class Placeholders {
  /** The placeholder of each value. Equal values stay equal, and different ones stay different. */
  readonly replaced = new Map<string, string>();
  /** The variables to which allowed text refers. */
  readonly neededVariables = new Set<string>();
  /** The labels that Traefik's constraints select. */
  readonly neededLabels = new Set<string>();
  /** The segments of the paths that routes and files have. A request keeps only those. */
  readonly routedSegments = new Set<string>();
  /** The variables whose values a lab would send, although no result depends on them. */
  readonly sentVariables = new Set<string>();
  /** The files with a replaced value that a lab would send, so that its report would show the value. */
  readonly sendingFiles = new Set<string>();
  /** The files with a value that stays only because it is exempt. */
  readonly exemptFiles = new Set<string>();
  /** The file that is being filtered. */
  file = "";
  private readonly exempt: ReadonlySet<string>;

  /** `exempt` has the values that stay although the allowlist does not cover them. */
  constructor(exempt: ReadonlySet<string> = new Set()) {
    this.exempt = exempt;
  }

  keep(text: string): string {
    for (const [, name] of text.matchAll(VARIABLE)) this.neededVariables.add(name);
    return text;
  }

  /** Notes the paths in a route, or the name of a file. */
  route(text: string): string {
    for (const [segment] of text.matchAll(/(?<=\/)[\w.~-]+/g)) this.routedSegments.add(segment);
    return text;
  }

  hide(value: string): string {
    if (this.exempt.has(value)) this.exemptFiles.add(this.file);
    if (value.trim() === "" || this.exempt.has(value)) return value;
    if (!this.replaced.has(value)) this.replaced.set(value, `${PLACEHOLDER}${this.replaced.size + 1}`);
    return this.replaced.get(value)!;
  }

  /** As {@link hide}, but the name of a variable stays. */
  hideLiteral(value: string): string {
    if (ONLY_VARIABLE.test(value)) return value;
    const [, start, fallback] = WITH_DEFAULT.exec(value) ?? [];
    return start === undefined ? this.hide(value) : `${start}${this.hide(fallback)}}`;
  }

  /** Notes that a lab sends `value` in its packets. Returns its allowed form. */
  sent(value: string, allowed: string): string {
    if (allowed !== value) this.sendingFiles.add(this.file);
    for (const [, name] of value.matchAll(VARIABLE)) this.sentVariables.add(name);
    return allowed;
  }

  /** As {@link sent}, for the value of a variable. */
  assigned(name: string, value: string, allowed: string): string {
    return this.sentVariables.has(name) ? this.sent(value, allowed) : allowed;
  }

  /** Hides a comment that starts with `#`. */
  hideComment(comment: string): string {
    return this.hide(comment) === comment ? comment : `# ${PLACEHOLDER}`;
  }

  /** Repeats `filter` until it finds no more needs, because a definition can come before its use. */
  settle<Result>(filter: () => Result): Result {
    const needs = (): number =>
      this.neededVariables.size + this.neededLabels.size + this.sentVariables.size + this.routedSegments.size;
    for (;;) {
      const before = needs();
      this.replaced.clear();
      this.sendingFiles.clear();
      const result = filter();
      if (needs() === before) return result;
    }
  }
}
