/** Glob matching as in fnmatch(3), with `*`, `?` and bracket sets. It only backtracks to the last star. */
export function fnmatch(pattern: string, text: string): boolean {
  const parts = pattern.match(/\[!?\]?[^\]]*\]|\\?./gs) ?? [];
  const fits = (part: string, c: string): boolean => {
    if (part === "?") return true;
    if (part.length < 3) return part.slice(-1) === c;
    const isNegated = part[1] === "!" || part[1] === "^";
    const ranges = part.slice(isNegated ? 2 : 1, -1).matchAll(/\\?(.)(?:-\\?(.))?/gs);
    return isNegated !== [...ranges].some(([, first, last = first]) => first <= c && c <= last);
  };
  let [at, star, mark] = [0, -1, 0];
  for (let i = 0; i < text.length;) {
    if (parts[at] === "*") {
      star = at++;
      mark = i;
    } else if (at < parts.length && fits(parts[at], text[i])) {
      at++;
      i++;
    } else if (star >= 0) {
      at = star + 1;
      i = ++mark;
    } else return false;
  }
  return parts.slice(at).every((part) => part === "*");
}
