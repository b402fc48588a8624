/** The result of one check. */
export interface Finding {
  readonly check: string;
  readonly verdict: "ok" | "note" | "warning" | "problem";
  readonly found: string;
  readonly advice?: string | undefined;
  /** The exit status if the check was incomplete, and no check found a problem. */
  readonly status?: number;
}

export function ok(check: string, found: string): Finding {
  return { check, verdict: "ok", found };
}

export function note(check: string, found: string): Finding {
  return { check, verdict: "note", found };
}

export function warning(check: string, found: string, advice: string): Finding {
  return { check, verdict: "warning", found, advice };
}

export function problem(check: string, found: string, advice: string): Finding {
  return { check, verdict: "problem", found, advice };
}
