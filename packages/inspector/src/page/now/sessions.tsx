import { computed } from "@preact/signals";
import type { JSX } from "preact";
import type { Item, Participant } from "../../view.ts";
import { counted, inOrder } from "../format.ts";
import { Fold, Name } from "../parts.tsx";
import { linkTo } from "../route.ts";
import { useExpansion } from "../saved-view.ts";
import { inspector, kinds, presentOf } from "../state.ts";
import { Chips } from "./chips.tsx";
import { isFiltered, isHiddenAsHealthy, matches } from "./filter.ts";

/** A session's role in one item. */
interface SessionRole {
  readonly item: Item;
  readonly participant: Participant;
  readonly as: "holds" | "waits";
}

/** The maximum number of items in a row. */
const maxInRow = 12;

/** The owner of a persistent znode, such as a static service instance. */
const noSession = "0x0";

function roleMatches({ item, participant }: SessionRole): boolean {
  return !isHiddenAsHealthy(item) && matches([item.path, participant]);
}

/** The roles of each session that the filter selects. */
const sessions = computed(() => {
  const roles = kinds.flatMap((kind) => presentOf(kind).value.flatMap(rolesOf));
  return [...Map.groupBy(roles, ({ participant }) => participant.session).values()].filter((own) =>
    own.some(roleMatches),
  );
});

/** Lists each session with everything that it holds or waits for. */
export function Sessions(): JSX.Element | null {
  const isOpen = useExpansion<boolean>("sessions", false);
  const count = sessions.value.length;
  if (count === 0) return null;
  return (
    <details class="sessions" open={isOpen.value} onToggle={({ currentTarget }) => (isOpen.value = currentTarget.open)}>
      <summary>
        <h2>
          Sessions <span class="muted">{count}</span>
        </h2>
      </summary>
      {isOpen.value && <SessionList />}
    </details>
  );
}

/** Changes with every item, so it is rendered only while the section is open. */
function SessionList(): JSX.Element {
  const all = sessions.value.toSorted(([a], [b]) => inOrder(a?.participant.id ?? "", b?.participant.id ?? ""));
  const others = isFiltered.value ? 0 : (inspector.value?.sessions ?? 0) - all.length;
  return (
    <>
      <Fold
        name="sessions"
        all={all}
        row={(own) => <SessionRow key={own[0]?.participant.session} roles={matchesFirst(own)} />}
      />
      {others > 0 && <p class="muted">Not listed: {counted(others, "other session")} with ephemeral znodes.</p>}
    </>
  );
}

/** A row shows only its first roles, and must show what the filter has found. */
function matchesFirst(roles: readonly SessionRole[]): readonly SessionRole[] {
  return [...roles.filter(roleMatches), ...roles.filter((role) => !roleMatches(role))];
}

function SessionRow({ roles }: { readonly roles: readonly SessionRole[] }): JSX.Element {
  const names = new Set(roles.map(({ participant }) => participant.id));
  const [host] = roles.flatMap(({ participant }) => participant.host ?? []);
  return (
    <li>
      <h3>
        {[...names].slice(0, 3).map((name) => (
          <Name key={name} of={name} />
        ))}
        <span class="muted">
          {[host, roles[0]?.participant.session].filter((part) => part !== undefined).join(", ")}
        </span>
      </h3>
      <div class="picture">
        <Chips
          name={`session ${roles[0]?.participant.session}`}
          all={roles}
          first={maxInRow}
          chip={({ item, participant, as }) => (
            <a key={participant.path} class={`participant ${as}`} href={linkTo("tree", participant.path)}>
              <span class="name">{item.path}</span>
            </a>
          )}
        />
      </div>
    </li>
  );
}

function rolesOf(item: Item): readonly SessionRole[] {
  const [holding, waiting] = participantsOf(item).map((participants) =>
    participants.filter(({ unreadable, session }) => unreadable !== true && session !== noSession),
  );
  return [
    ...(holding ?? []).map((participant) => ({ item, participant, as: "holds" }) as const),
    ...(waiting ?? []).map((participant) => ({ item, participant, as: "waits" }) as const),
  ];
}

function participantsOf(item: Item): readonly [holding: readonly Participant[], waiting: readonly Participant[]] {
  switch (item.kind) {
    case "lock":
    case "worker-ids":
      return [item.holders, item.waiting];
    case "leader":
      return [item.leader === undefined ? [] : [item.leader], item.standby];
    case "double-barrier":
      return [item.inside, item.waiting];
    case "service":
      return [item.instances, []];
    case "queue":
      return [item.claimed, []];
    case "schedule":
      return [[], item.participants];
    case "group":
    case "shards":
      return [item.members, []];
    case "barrier":
    case "latch":
    case "counter":
    case "config":
    case "server":
      return [[], []];
  }
}
