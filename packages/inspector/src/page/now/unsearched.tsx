import type { JSX } from "preact";
import { searchedPayloadBytes } from "../../filter-text.ts";
import { escapeLine } from "../escape.ts";
import { counted } from "../format.ts";
import { deadLetters, wanted } from "./filter.ts";

const maxNamedQueues = 3;

/** Says that the filter's result is not complete yet. */
export function Searching(): JSX.Element | null {
  const isSearching = deadLetters.pages.value === undefined && deadLetters.failure.value === undefined;
  return isSearching ? <span class="muted">searching the dead letters</span> : null;
}

/** Names the dead letters that the filter may have missed. */
export function Unsearched(): JSX.Element | null {
  if (wanted.value === "") return null;
  const failure = deadLetters.failure.value;
  if (failure !== undefined) return <p class="trouble unsearched">Cannot search the dead letters: {failure}</p>;
  const queues = Object.entries(deadLetters.pages.value ?? {}).filter(([, { unsearched }]) => unsearched > 0);
  if (queues.length === 0) return null;
  const count = queues.reduce((sum, [, { unsearched }]) => sum + unsearched, 0);
  const paths = queues.map(([path]) => escapeLine(path));
  const where = paths.length > maxNamedQueues ? counted(paths.length, "queue") : paths.join(", ");
  return (
    <p class="muted unsearched">
      Not fully searched: {counted(count, "dead letter")} in {where}. The filter searches the first{" "}
      {searchedPayloadBytes / 1024} KiB of each readable payload, as text.
    </p>
  );
}
