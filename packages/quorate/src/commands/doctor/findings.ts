/** The result of one check. */
export interface Finding {
  readonly check: string;
  readonly verdict: "ok" | "warning" | "problem";
  readonly found: string;
  /** The remedy. */
  readonly advice?: string;
}

export function ok(check: string, found: string): Finding {
  return { check, verdict: "ok", found };
}

export function warning(check: string, found: string, advice: string): Finding {
  return { check, verdict: "warning", found, advice };
}

export function problem(check: string, found: string, advice: string): Finding {
  return { check, verdict: "problem", found, advice };
}
