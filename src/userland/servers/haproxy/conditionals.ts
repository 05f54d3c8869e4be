/** The conditional blocks of haproxy.cfg: `.if`, `.elif`, `.else` and `.endif`. */

/** Evaluates one term. Returns null for one that depends on the build or the version. */
function termOf(text: string, env: ReadonlyMap<string, string>): boolean | null {
  const [, negations, name, list] = /^(!*)(?:(\w+)\(([^()]*)\)|\d*)$/.exec(text) ?? [];
  const [first, second = ""] = list?.split(",") ?? [];
  const results: Readonly<Record<string, boolean>> = {
    // The image defines variables of its own.
    ...(first?.startsWith("HAPROXY_") && !env.has(first) ? {} : { defined: env.has(first) }),
    streq: first === second,
    strneq: first !== second,
  };
  if (negations === undefined || (name !== undefined && !Object.hasOwn(results, name))) return null;
  const value = name === undefined ? Number(text.slice(negations.length)) !== 0 : results[name];
  return value !== (negations.length % 2 === 1);
}

export class Conditionals {
  /** For each open block, whether its current branch counts, and whether any has. */
  private readonly open: { isActive: boolean; isTaken: boolean }[] = [];

  get isActive(): boolean {
    return this.open.every(({ isActive }) => isActive);
  }

  /** Follows one of the four keywords. Returns false if its condition is not modelled, and so was taken as true. */
  follow([keyword, ...words]: readonly string[], env: ReadonlyMap<string, string>): boolean {
    const isTaken = keyword !== ".if" && this.open.pop()?.isTaken === true;
    if (keyword === ".endif") return true;
    const terms = (keyword === ".else" ? "1" : words.join(""))
      .split("||")
      .map((all) => all.split("&&").map((term) => termOf(term, env)));
    const isKnown = !terms.flat().includes(null);
    const isReached = this.isActive && !isTaken;
    const isActive = isReached && (!isKnown || terms.some((all) => all.every(Boolean)));
    this.open.push({ isActive, isTaken: isTaken || isActive });
    return isKnown || !isReached;
  }
}
