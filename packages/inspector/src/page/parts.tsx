import type { ComponentChildren, JSX } from "preact";
import type { Participant } from "../view.ts";
import { now, wallClock } from "./clock.ts";
import { escapeLine } from "./escape.ts";
import { duration, splitName, timeOf } from "./format.ts";
import { linkTo, type Parameter, search } from "./route.ts";
import { useExpansion } from "./saved-view.ts";

/** The time elapsed since `since`. */
export function Age({ since }: { readonly since: number }): JSX.Element {
  return <span class="age">{duration(now.value - since)}</span>;
}

/** The time of day and its zone, with the date if it is another day. The tooltip shows UTC, for searching logs. */
export function Time({ at }: { readonly at: number }): JSX.Element {
  const utc = new Date(at).toISOString();
  return (
    <time dateTime={utc} title={utc}>
      {timeOf(at, wallClock.value)}
    </time>
  );
}

/** A name, shortened in the middle if it is long. The hidden part stays in the text, so it can be found and copied. */
export function Name({ of }: { readonly of: string }): JSX.Element {
  const name = escapeLine(of);
  const [head, middle, tail] = splitName(name);
  if (middle === "") return <span class="name">{name}</span>;
  return (
    <span class="name" title={name}>
      {head}
      <span class="elided">
        <span>{middle}</span>
      </span>
      {tail}
    </span>
  );
}

/** A path that links to its znode. The line may wrap after each slash. */
export function PathLink({ path }: { readonly path: string }): JSX.Element {
  return (
    <a class="path" href={linkTo("tree", path)}>
      {path.split("/").flatMap((name, index) => (index === 0 ? [name] : ["/", <wbr key={index} />, name]))}
    </a>
  );
}

interface ParticipantProps {
  readonly participant: Participant;
  /** The style of the chip. Holders are highlighted. */
  readonly as: "holds" | "waits" | "off";
  readonly children?: ComponentChildren;
}

export function ParticipantChip({ participant, as, children }: ParticipantProps): JSX.Element {
  const { id, host, path, session, unreadable } = participant;
  const title = [id, host, `session ${session}`, path]
    .filter((part) => part !== undefined)
    .map(escapeLine)
    .join("\n");
  return (
    <a class={`participant ${as}`} href={linkTo("tree", path)} title={title}>
      <Name of={unreadable === true ? "no read permission" : id} />
      {children}
    </a>
  );
}

/** The search field of the current view. */
export function SearchField({ label }: { readonly label: string }): JSX.Element {
  return (
    <input
      type="search"
      aria-label={label}
      placeholder={label}
      value={search.text.value}
      onInput={({ currentTarget }) => search.set(currentTarget.value)}
    />
  );
}

/** A checkbox whose state is kept in the URL. */
export function Switch({ of, label }: { readonly of: Parameter; readonly label: string }): JSX.Element {
  return (
    <label>
      <input
        type="checkbox"
        checked={of.text.value !== ""}
        onChange={({ currentTarget }) => of.set(currentTarget.checked ? "1" : "")}
      />
      {label}
    </label>
  );
}

const firstShown = 25;
const moreShown = 200;

interface FoldProps<One> {
  readonly all: readonly One[];
  readonly row: (one: One, index: number) => JSX.Element;
  readonly first?: number;
  /** The CSS class of the list. */
  readonly as?: "rows" | "instances" | "holders" | "failures" | "problem-rows";
  /** Distinguishes lists of the same class in one row, or outside the rows. */
  readonly name?: string;
  /** The number of further elements that are missing from `all`. */
  readonly unlisted?: number;
  /** Selects the elements that are shown even beyond the first ones. */
  readonly isPinned?: (one: One, index: number) => boolean;
  /** Follows the list once all its elements are shown. */
  readonly footer?: JSX.Element | false;
}

/** The first rows of a list, and a button for more. */
export function Fold<One>({
  all,
  row,
  first = firstShown,
  as = "rows",
  name = "",
  unlisted = 0,
  isPinned,
  footer,
}: FoldProps<One>): JSX.Element {
  const limit = useExpansion(`${as} ${name}`, first);
  const shown = all.filter((one, index) => index < limit.value || isPinned?.(one, index) === true);
  const rest = all.length - shown.length;
  return (
    <>
      <ul class={as}>{shown.map(row)}</ul>
      {rest > 0 && (
        <button type="button" class="more" onClick={() => (limit.value += moreShown)}>
          {rest > moreShown ? `Show ${moreShown} of ${rest} more` : `Show ${rest} more`}
        </button>
      )}
      {rest <= 0 && unlisted > 0 && <p class="muted">and {unlisted} more</p>}
      {rest <= 0 && footer}
    </>
  );
}
