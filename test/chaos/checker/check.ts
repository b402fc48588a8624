import type { History } from "../history/history.ts";
import { durability } from "./durability.ts";
import { exclusion } from "./exclusion.ts";
import { fencing } from "./fencing.ts";
import { freshness } from "./freshness.ts";
import { termination } from "./termination.ts";
import { tokens } from "./tokens.ts";

const rules = { exclusion, tokens, fencing, freshness, durability, termination } as const;
export type RuleName = keyof typeof rules;

export interface Violation {
  readonly rule: RuleName;
  readonly message: string;
}

/** Returns all violations in a history. It has no side effects. */
export function check(history: History): Violation[] {
  return (Object.keys(rules) as RuleName[]).flatMap((rule) =>
    rules[rule](history).map((message) => ({ rule, message })),
  );
}
