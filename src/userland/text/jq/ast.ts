/** The syntax tree of a jq program. */
import type { Json } from "./json.ts";

export type Ast =
  | { readonly kind: "identity" }
  | { readonly kind: "literal"; readonly value: Json }
  | { readonly kind: "text"; readonly format: string; readonly parts: readonly (string | Ast)[] }
  | { readonly kind: "index"; readonly of: Ast; readonly key: Ast }
  | { readonly kind: "slice"; readonly of: Ast; readonly from: Ast | null; readonly to: Ast | null }
  | { readonly kind: "iterate"; readonly of: Ast }
  | { readonly kind: "array"; readonly of: Ast | null }
  | { readonly kind: "object"; readonly entries: readonly (readonly [key: Ast, value: Ast])[] }
  | { readonly kind: "negate"; readonly of: Ast }
  | {
      readonly kind: "pipe" | "comma" | "and" | "or" | "alternative";
      readonly left: Ast;
      readonly right: Ast;
    }
  | { readonly kind: "binary"; readonly operator: string; readonly left: Ast; readonly right: Ast }
  | { readonly kind: "update"; readonly operator: string; readonly left: Ast; readonly right: Ast }
  | { readonly kind: "if"; readonly test: Ast; readonly then: Ast; readonly otherwise: Ast }
  | { readonly kind: "try"; readonly body: Ast; readonly handler: Ast | null }
  | {
      readonly kind: "reduce" | "foreach";
      readonly source: Ast;
      readonly pattern: Pattern;
      readonly init: Ast;
      readonly update: Ast;
      /** Only `foreach` uses it. */
      readonly extract: Ast;
    }
  | { readonly kind: "define"; readonly definition: Definition; readonly body: Ast }
  | { readonly kind: "call"; readonly name: string; readonly args: readonly Ast[] }
  | { readonly kind: "variable"; readonly name: string }
  | { readonly kind: "bind"; readonly source: Ast; readonly patterns: readonly Pattern[]; readonly body: Ast }
  | { readonly kind: "label"; readonly name: string; readonly body: Ast }
  | { readonly kind: "break"; readonly name: string };

/** `$x`, `[$a, $b]`, `{a: $x, $y}`. The keys of an array pattern are its indices. */
export type Pattern =
  | { readonly kind: "name"; readonly name: string }
  | {
      readonly kind: "members";
      /** If `name` is set, the whole member is also bound to it (`{$a: [$b]}`). */
      readonly members: readonly {
        readonly key: Ast;
        readonly name: string | null;
        readonly pattern: Pattern | null;
      }[];
    };

export interface Definition {
  readonly name: string;
  /** Value parameters start with `$`. */
  readonly parameters: readonly string[];
  readonly body: Ast;
}
