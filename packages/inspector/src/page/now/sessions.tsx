import { useSignal } from "@preact/signals";
import type { JSX } from "preact";
import type { Item, Party } from "../../view.ts";
import { Fold } from "../parts.tsx";
import { linkTo } from "../route.ts";
import { inspector, kinds, presentOf } from "../state.ts";
import { inOrder } from "../words.ts";

/** A session's role in one item. */
interface Tie {
  readonly item: Item;
  readonly party: Party;
  readonly as: "holds" | "waits";
}

/** The maximum number of items in a row. */
const maxInRow = 12;

/** Lists each session with everything that it holds or waits for. */
export function Sessions(): JSX.Element | null {
  const isOpen = useSignal(false);
  const count = inspector.value?.sessions ?? 0;
  if (count === 0) return null;
  return (
    <details class="sessions" onToggle={({ currentTarget }) => (isOpen.value = currentTarget.open)}>
      <summary>
        <h2>
          Sessions <span class="muted">{count}</span>
        </h2>
      </summary>
      {isOpen.value && <Ties />}
    </details>
  );
}

/** Depends on every item, so it is rendered only while the section is open. */
function Ties(): JSX.Element {
  const ties = kinds.flatMap((kind) => presentOf(kind).value.flatMap(tiesOf));
  const bySession = Map.groupBy(ties, ({ party }) => party.session);
  const all = [...bySession.values()].sort(([a], [b]) => inOrder(a?.party.id ?? "", b?.party.id ?? ""));
  return <Fold all={all} row={(own) => <SessionRow key={own[0]?.party.session} ties={own} />} />;
}

function SessionRow({ ties }: { readonly ties: readonly Tie[] }): JSX.Element {
  const names = new Set(ties.map(({ party }) => party.id));
  const [host] = ties.flatMap(({ party }) => party.host ?? []);
  return (
    <li>
      <h3>
        {[...names].slice(0, 3).join(", ")}
        <span class="muted">{[host, ties[0]?.party.session].filter((part) => part !== undefined).join(", ")}</span>
      </h3>
      <div class="picture">
        {ties.slice(0, maxInRow).map(({ item, party, as }) => (
          <a key={party.path} class={`party ${as}`} href={linkTo("tree", party.path)}>
            <span class="name">{item.path}</span>
          </a>
        ))}
        {ties.length > maxInRow && <span class="muted">and {ties.length - maxInRow} more</span>}
      </div>
    </li>
  );
}

function tiesOf(item: Item): readonly Tie[] {
  const [holding, waiting] = partiesOf(item).map((parties) => parties.filter(({ unreadable }) => unreadable !== true));
  return [
    ...(holding ?? []).map((party) => ({ item, party, as: "holds" }) as const),
    ...(waiting ?? []).map((party) => ({ item, party, as: "waits" }) as const),
  ];
}

function partiesOf(item: Item): readonly [holding: readonly Party[], waiting: readonly Party[]] {
  switch (item.kind) {
    case "lock":
      return [item.holders, item.waiting];
    case "leader":
      return [item.leader === undefined ? [] : [item.leader], item.standby];
    case "service":
      return [item.instances, []];
    case "queue":
      return [item.claimed, []];
    case "schedule":
      return [[], item.participants];
    case "group":
    case "shards":
      return [item.members, []];
    case "config":
    case "server":
      return [[], []];
  }
}
