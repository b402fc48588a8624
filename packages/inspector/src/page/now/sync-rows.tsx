import type { JSX } from "preact";
import type { BarrierItem, CounterItem, DoubleBarrierItem, LatchItem, WorkerIdsItem } from "../../view.ts";
import { counted } from "../format.ts";
import { Age, Fold, Name, ParticipantChip, Time } from "../parts.tsx";
import { Chips } from "./chips.tsx";
import { shownAmong } from "./filter.ts";
import { Participants, Waiters } from "./rows.tsx";

const maxWorkerIds = 12;

export function BarrierRow({ item }: { readonly item: BarrierItem }): JSX.Element {
  return (
    <>
      <strong>set</strong>
      <span class="muted">
        for <Age since={item.sinceMs} />, since <Time at={item.sinceMs} />
      </span>
    </>
  );
}

export function DoubleBarrierRow({ item }: { readonly item: DoubleBarrierItem }): JSX.Element {
  const { inside, waiting, counts, lost } = item;
  const isInRound = counts.inside + counts.left > 0;
  return (
    <>
      <span>{stateOf(item)}</span>
      <Participants of={inside} more={counts.inside - inside.length} as="holds" />
      <Waiters
        label={isInRound ? "waiting for the next round" : "waiting"}
        of={waiting}
        more={counts.waiting - waiting.length}
      />
      {lost.length > 0 && <Names label={isInRound ? "lost" : "lost in the last round"} of={lost} />}
    </>
  );
}

function stateOf({ size, counts: { inside, waiting, left } }: DoubleBarrierItem): string {
  if (left > 0) return `${inside} inside, ${left} leaving`;
  if (inside > 0) return `${inside} inside`;
  if (waiting === 0) return "no round in progress";
  return size === undefined ? `${waiting} arrived, size unknown` : `${waiting} of ${size} arrived`;
}

export function LatchRow({ item }: { readonly item: LatchItem }): JSX.Element {
  const { count, remaining, countedDown, more = 0, inferred } = item;
  return (
    <>
      <strong>{remaining === 0 ? "open" : "closed"}</strong>
      <span>
        {remaining} of {count} remaining
      </span>
      {inferred === true && <span class="muted">a number that only its path suggests is a latch</span>}
      {countedDown.length > 0 && <Names label="counted down" of={countedDown} more={more} />}
    </>
  );
}

interface NamesProps {
  readonly label: string;
  readonly of: readonly string[];
  readonly more?: number;
}

function Names({ label, of, more = 0 }: NamesProps): JSX.Element {
  const chip = (name: string, index: number): JSX.Element => (
    <span key={index} class="participant off">
      <Name of={name} />
    </span>
  );
  return (
    <span class="line wide">
      <span class="muted">{label}</span>
      <Chips name={label} all={of} chip={chip} unlisted={more} />
    </span>
  );
}

/** A counter has no marker, so each row says how its data was read. */
const counterReadings = {
  int64: "8 bytes read as int64",
  int32: "4 bytes read as int32",
  text: "a number that only its path suggests is a counter",
};

export function CounterRow({ item }: { readonly item: CounterItem }): JSX.Element {
  return (
    <>
      <strong>{item.value}</strong>
      <span class="muted">
        {counterReadings[item.layout]}, changed <Time at={item.changedMs} />
      </span>
    </>
  );
}

export function WorkerIdsRow({ item }: { readonly item: WorkerIdsItem }): JSX.Element {
  const { holders, waiting, leased, more = 0 } = item;
  const omittedHolders = leased - holders.length;
  const isShown = shownAmong(holders, maxWorkerIds);
  const row = (holder: WorkerIdsItem["holders"][number]): JSX.Element => (
    <li key={holder.path}>
      <strong>id {holder.workerId}</strong>
      <ParticipantChip participant={holder} as="holds">
        <Age since={holder.sinceMs} />
      </ParticipantChip>
    </li>
  );
  return (
    <>
      <span>{counted(leased, "id")} leased</span>
      <div class="wide">
        <Fold
          all={holders}
          row={row}
          first={maxWorkerIds}
          as="instances"
          unlisted={omittedHolders}
          isPinned={isShown}
        />
      </div>
      <Waiters of={waiting} more={more - omittedHolders} />
    </>
  );
}
