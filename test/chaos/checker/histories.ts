import type { Contender, History, Hold, RegisterEntry, Write } from "../history/history.ts";
import type { RecipeName } from "../history/records.ts";

/** A hold in a synthetic history, for the checker's tests. */
export interface SyntheticHold extends Partial<Omit<Hold, "alive" | "token">> {
  readonly recipe: RecipeName;
  readonly token: number;
  /** The zxids at which the lease was valid. The clock time of each is the zxid times 1,000. */
  readonly alive?: readonly number[];
  readonly written?: readonly number[];
}

/**
 * Builds a history with one contender per hold. It is correct except for what `holds` and `differences` specify. The
 * `written` zxids appear both in the register and in the writers' logs.
 */
export function historyWith(holds: readonly SyntheticHold[], differences: Partial<History> = {}): History {
  const entries: (RegisterEntry & { recipe: RecipeName })[] = [];
  for (const [index, { recipe, token, written = [] }] of holds.entries()) {
    for (const [at, zxid] of written.entries()) {
      entries.push({ recipe, zxid: BigInt(zxid), hold: `p${index + 1}/1`, write: at + 1, token: BigInt(token) });
    }
  }
  entries.sort((a, b) => Number(a.zxid - b.zxid));
  const used = [...new Set(holds.map(({ recipe }) => recipe))];
  const registers = used.map((recipe) => {
    const own = entries.filter((entry) => entry.recipe === recipe);
    return { recipe, version: own.length, entries: own };
  });
  const contenders = holds.map((hold, index) => contenderWith(hold, index, registers));
  return { contenders, registers, evictions: [], left: [], limit: 3, ...differences };
}

function contenderWith(synthetic: SyntheticHold, index: number, registers: History["registers"]): Contender {
  const { alive = [], ...given } = synthetic;
  const name = `p${index + 1}`;
  const id = `${name}/1`;
  const writes = registers.flatMap(({ recipe, entries }) =>
    recipe === given.recipe
      ? entries.flatMap(({ hold, write, zxid }, position): Write[] =>
          hold === id ? [{ number: write, outcome: "applied", zxid, version: position + 1 }] : [],
        )
      : [],
  );
  const hold: Hold = {
    id,
    isShared: false,
    permits: 1,
    askedAt: 1,
    readZxid: undefined,
    writes,
    lost: undefined,
    releasedAt: 1_000_000_000,
    ...given,
    token: BigInt(given.token),
    alive: alive.map((zxid) => ({ at: zxid * 1_000, zxid: BigInt(zxid) })),
  };
  const wait = { id, recipe: given.recipe, asked: "wait", at: 1, outcome: "held" } as const;
  return {
    name,
    recipes: [given.recipe],
    ending: { kind: "exited", status: 0, stderr: "" },
    finishingAt: 0,
    didShutDown: true,
    waits: [wait],
    holds: [hold],
    failures: [],
  };
}
