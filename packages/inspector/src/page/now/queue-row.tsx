import type { JSX } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";
import { deadLetterContains } from "../../filter-text.ts";
import type { FailedItem, FailedPage, QueueItem } from "../../view.ts";
import { ChangeButton } from "../changes.tsx";
import { counted, formatBytes } from "../format.ts";
import { Age, Fold, ParticipantChip } from "../parts.tsx";
import { linkTo } from "../route.ts";
import { useExpansion } from "../saved-view.ts";
import { allowChanges } from "../state.ts";
import { deadLetters, isWantedJob, jobPathsIn, matches, shownAmong, wanted } from "./filter.ts";
import { UserText } from "./user-text.tsx";

const shownFailures = 5;

/** A stacked bar of ready, delayed, claimed and failed items. */
export function QueueRow({ item }: { readonly item: QueueItem }): JSX.Element {
  const { ready, delayed, claimed, more = 0, failedCount, path } = item;
  const parts = [
    ["ready", ready],
    ["delayed", delayed],
    ["claimed", claimed.length + more],
    ["failed", failedCount],
  ] as const;
  const total = parts.reduce((sum, [, count]) => sum + count, 0);
  return (
    <div class="queue">
      <div class="meter" aria-hidden="true">
        {parts.map(([name, count]) => (
          <span key={name} class={name} style={{ flexGrow: count }} />
        ))}
      </div>
      <ul class="legend">
        {parts.map(([name, count]) => (
          <li key={name} class={`${name} ${count === 0 ? "none" : ""}`}>
            <strong>{count}</strong> {name}
          </li>
        ))}
      </ul>
      {total > 0 && (
        <p class="line">
          <span class="muted">{claimed.length === 0 ? "none claimed" : "claimed by"}</span>
          {claimed.filter(shownAmong(claimed, shownFailures)).map((claim) => (
            <ParticipantChip key={claim.path} participant={claim} as="holds">
              <Age since={claim.sinceMs} />
              <JobId of={claim} />
            </ParticipantChip>
          ))}
        </p>
      )}
      {!claimed.some(isWantedJob) &&
        jobPathsIn(path).map((found) => (
          <p key={found} class="line">
            <span class="muted">found</span>
            <a class="path" href={linkTo("tree", found)}>
              {found}
            </a>
          </p>
        ))}
      {failedCount > 0 && <DeadLetters key={wanted.value} item={item} text={wanted.value} />}
    </div>
  );
}

/** One page of the dead letters that match the filter. */
function DeadLetters({ item, text }: { readonly item: QueueItem; readonly text: string }): JSX.Element {
  const { path, failedCount } = item;
  const top = useRef<HTMLDivElement>(null);
  const index = useExpansion<number>("page", 0);
  useLayoutEffect(() => deadLetters.select(path, index), [path]);
  const isFiltered = !matches(path);
  const needsServer = isFiltered || index.value > 0;
  const loaded = needsServer ? deadLetters.pages.value?.[path] : undefined;
  const listed = isFiltered ? item.failed.filter((letter) => deadLetterContains(letter, text)) : item.failed;
  const newest = { failed: listed, index: 0, newer: 0, count: isFiltered ? listed.length : failedCount, unsearched: 0 };
  const page = loaded ?? newest;
  const isLoading = needsServer && loaded?.index !== index.value;
  const failure = deadLetters.failure.value;
  const turnTo = (next: number): void => {
    index.value = next;
    top.current?.scrollIntoView({ block: "start" });
  };
  return (
    <div ref={top} class="dead-letters" aria-busy={isLoading && failure === undefined}>
      {/* These actions would also apply to the dead letters that the filter hides. */}
      {(page.count === failedCount || !isFiltered) && <AllFailuresActions item={item} />}
      {isFiltered && loaded !== undefined && page.count < failedCount && (
        <p class="muted">
          The filter matches {page.count} of {counted(failedCount, "dead letter")}.
        </p>
      )}
      {needsServer && failure !== undefined && <p class="trouble">{failure}</p>}
      <Fold
        all={page.failed}
        row={(one) => <FailureRow key={one.item} failure={one} queue={path} done={() => deadLetters.reload()} />}
        first={shownFailures}
        as="failures"
        footer={page.count > page.failed.length && <Pager page={page} turnTo={turnTo} />}
      />
    </div>
  );
}

function Pager({ page, turnTo }: { readonly page: FailedPage; readonly turnTo: (index: number) => void }): JSX.Element {
  const { failed, index, newer, count } = page;
  const last = newer + failed.length;
  // A button with the `disabled` attribute would lose the focus.
  const button = (label: string, next: number, exists: boolean): JSX.Element => (
    <button type="button" class="small" aria-disabled={!exists} onClick={() => exists && turnTo(next)}>
      {label}
    </button>
  );
  return (
    <div class="actions">
      {button("Newer", index - 1, index > 0)}
      <span class="muted">
        {newer + 1} to {last} of {count}
      </span>
      {button("Older", index + 1, last < count)}
    </div>
  );
}

function AllFailuresActions({ item }: { readonly item: QueueItem }): JSX.Element | null {
  const { path, failed, failedCount, failedUpTo } = item;
  if (!allowChanges.value || failedUpTo === undefined) return null;
  const count = counted(failedCount, "failed item");
  const shown = { path, upTo: failedUpTo, count: failedCount };
  const details = <Preview of={failed} count={failedCount} />;
  return (
    <div class="actions">
      <ChangeButton
        title={`Retry ${count}?`}
        text={`This moves ${count} back into ${path}, with their attempt counts reset. An item stays failed if the queue has another item with its key.`}
        verb="Retry all"
        change={{ do: "retry-failed-items", ...shown }}
        details={details}
        outcome={`Moved ${count} back into ${path}.`}
      >
        Retry all…
      </ChangeButton>
      <ChangeButton
        title={`Discard ${count}?`}
        text={`This permanently deletes ${count} from ${path}. Items that fail from now on are kept.`}
        verb="Discard all"
        change={{ do: "discard-failed-items", ...shown }}
        details={details}
        outcome={`Discarded ${count} from ${path}.`}
        isDestructive
      >
        Discard all…
      </ChangeButton>
    </div>
  );
}

interface FailureProps {
  readonly failure: FailedItem;
  readonly queue: string;
  /** Called after a retry or a discard. */
  readonly done: () => void;
}

function FailureRow({ failure, queue, done }: FailureProps): JSX.Element {
  const { item, attempts, sinceMs, path } = failure;
  const details = <Preview of={[failure]} count={1} />;
  return (
    <li class="failure">
      <p>
        <span class="trouble">failed</span>{" "}
        <span class="muted">
          <Age since={sinceMs} /> ago, after {counted(attempts, "attempt")}
        </span>{" "}
        <a class="path muted" href={linkTo("tree", path)}>
          {item}
        </a>{" "}
        <JobId of={failure} />
      </p>
      <Reason failure={failure} />
      <Payload failure={failure} hasLink />
      {allowChanges.value && (
        <div class="actions">
          <ChangeButton
            title="Retry this item?"
            text={`${item} goes back into ${queue}, and its attempt count is reset.`}
            verb="Retry"
            change={{ do: "retry-failed-item", path: queue, item }}
            details={details}
            outcome={`Moved the item back into ${queue}.`}
            done={done}
          >
            Retry…
          </ChangeButton>
          <ChangeButton
            title="Discard this item?"
            text={`This permanently deletes ${item} from ${queue}.`}
            verb="Discard"
            change={{ do: "discard-failed-item", path: queue, item }}
            details={details}
            outcome={`Discarded the item from ${queue}.`}
            done={done}
            isDestructive
          >
            Discard…
          </ChangeButton>
        </div>
      )}
    </li>
  );
}

/** The items that a confirmation is about. */
function Preview({ of, count }: { readonly of: readonly FailedItem[]; readonly count: number }): JSX.Element {
  const row = (failure: FailedItem): JSX.Element => (
    <li key={failure.item} class="failure">
      <dl>
        <dt>Reason</dt>
        <dd>
          <Reason failure={failure} />
        </dd>
        <dt>Payload</dt>
        <dd>
          <Payload failure={failure} />
        </dd>
      </dl>
    </li>
  );
  return <Fold all={of} row={row} first={shownFailures} as="failures" unlisted={count - of.length} />;
}

function Reason({ failure: { reason } }: { readonly failure: FailedItem }): JSX.Element {
  return <p>{reason === undefined ? <span class="muted">no reason recorded</span> : <UserText text={reason} />}</p>;
}

function JobId({ of: { jobId } }: { readonly of: Pick<FailedItem, "jobId"> }): JSX.Element | null {
  return jobId === undefined ? null : <span class="muted">job {jobId}</span>;
}

interface PayloadProps {
  readonly failure: FailedItem;
  /** Whether a truncated payload links to its znode. */
  readonly hasLink?: boolean;
}

function Payload({ failure: { payload, bytes, path }, hasLink = false }: PayloadProps): JSX.Element {
  if (payload === undefined) return <p class="muted">no read permission</p>;
  if (bytes === 0) return <p class="muted">empty payload</p>;
  return (
    <p>
      {payload.binary === true && <span class="muted">binary </span>}
      <code>
        <UserText text={payload.text} />
      </code>
      {payload.truncated === true && (
        <>… {hasLink ? <a href={linkTo("tree", path)}>open {formatBytes(bytes)}</a> : `(${formatBytes(bytes)})`}</>
      )}
    </p>
  );
}
