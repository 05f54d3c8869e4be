/** Destructuring bindings: `. as [$a, {b: $c}] | …`. */
import type { Ast, Pattern } from "./ast.ts";
import type { Json } from "./json.ts";
import type { Runner } from "./run.ts";
import type { Result, Results, Scope } from "./scope.ts";
import { get, JqError } from "./values.ts";

/** Tries each alternative pattern until both it and the body succeed. */
export function* bind(
  run: Runner,
  patterns: readonly Pattern[],
  value: Json,
  body: Ast,
  scope: Scope,
  input: Result,
): Results {
  const all = patterns.length > 1 ? patterns.flatMap(boundBy) : [];
  const clean = all.reduce<Scope>((next, name) => ({ name: `$${name}`, next, value: null }), scope);
  for (const [i, pattern] of patterns.entries())
    try {
      for (const inner of matched(run, pattern, value, clean, input)) yield* run.run(body, inner, input);
      return;
    } catch (error) {
      if (!(error instanceof JqError) || i === patterns.length - 1) throw error;
    }
}

export function* matched(
  run: Runner,
  pattern: Pattern,
  value: Json,
  scope: Scope,
  input: Result,
): Generator<Scope, void> {
  if (pattern.kind === "name") yield { name: `$${pattern.name}`, next: scope, value };
  else yield* members(run, pattern.members, 0, value, scope, input);
}

function* members(
  run: Runner,
  parts: Extract<Pattern, { kind: "members" }>["members"],
  at: number,
  value: Json,
  scope: Scope,
  input: Result,
): Generator<Scope, void> {
  if (at === parts.length) {
    yield scope;
    return;
  }
  const { key, name, pattern } = parts[at];
  for (const wanted of run.values(key, scope, input)) {
    const part = get(value, wanted);
    const named: Scope = name === null ? scope : { name: `$${name}`, next: scope, value: part };
    const inner = pattern === null ? [named] : matched(run, pattern, part, named, input);
    for (const bound of inner) yield* members(run, parts, at + 1, value, bound, input);
  }
}

/** Returns the variables that a pattern binds. */
export function boundBy(pattern: Pattern): string[] {
  if (pattern.kind === "name") return [pattern.name];
  return pattern.members.flatMap(({ name, pattern: inner }) => [
    ...(name === null ? [] : [name]),
    ...(inner === null ? [] : boundBy(inner)),
  ]);
}
