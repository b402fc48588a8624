import type { FailedItem } from "./view.ts";

/** The filter searches this much of each dead letter's payload, which the inspector keeps in memory. */
export const searchedPayloadBytes: number = 4 * 1024;

/** All strings in a value, such as paths, ids and hosts, in lower case. The page and its server both filter by them. */
export function textOf(value: unknown): string {
  if (typeof value === "string") return value.toLowerCase();
  return typeof value === "object" && value !== null ? Object.values(value).map(textOf).join("\n") : "";
}

/** Whether a dead letter contains the lower-case `text`. Only its whole path matches, because each one contains `failed`. */
export function deadLetterContains({ item, jobId, reason, payload, path }: FailedItem, text: string): boolean {
  return textOf([item, jobId, reason, payload]).includes(text) || textOf(path) === text;
}
