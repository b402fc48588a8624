import type { JSX } from "preact";
import type { FailedItem, QueueItem } from "../../view.ts";
import { ChangeButton } from "../changes.tsx";
import { counted } from "../format.ts";
import { Age, Fold, ParticipantChip } from "../parts.tsx";

const shownFailures = 5;

/** A stacked bar of ready, delayed, claimed and failed items. */
export function QueueRow({ item }: { readonly item: QueueItem }): JSX.Element {
  const { ready, delayed, claimed, more = 0, failed, failedCount, path } = item;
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
          {claimed.slice(0, shownFailures).map((claim) => (
            <ParticipantChip key={claim.path} party={claim} as="holds">
              <Age since={claim.sinceMs} />
            </ParticipantChip>
          ))}
        </p>
      )}
      {failed.length > 0 && (
        <Fold
          all={failed}
          row={(one) => <FailureRow key={one.item} failure={one} queue={path} />}
          first={shownFailures}
          as="failures"
          unlisted={failedCount - failed.length}
        />
      )}
    </div>
  );
}

function FailureRow({ failure, queue }: { readonly failure: FailedItem; readonly queue: string }): JSX.Element {
  const { item, attempts, sinceMs } = failure;
  return (
    <li>
      <span class="trouble">failed</span> <span class="path">{item}</span>{" "}
      <span class="muted">
        <Age since={sinceMs} /> ago, after {counted(attempts, "attempt")}
      </span>
      <ChangeButton
        title="Retry this item?"
        text={`${item} goes back into ${queue}, and its attempt count is reset.`}
        verb="Retry"
        change={{ do: "retry-failed-item", path: queue, item }}
      >
        Retry…
      </ChangeButton>
    </li>
  );
}
