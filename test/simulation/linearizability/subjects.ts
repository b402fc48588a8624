/** The objects under test: their calls, and what each call does in a sequential model. */
import { ConfigWatcher } from "@quorate/config";
import type { CallOptions, Client } from "@quorate/core";
import { readNewest } from "@quorate/core/recipe";
import { AtomicCounter, SharedValue } from "@quorate/sync";
import * as z from "zod";

/** The value of each version, oldest first; empty while the znode is missing. A counter has only its last value. */
export type State = readonly number[];

/** A call's result or error code, and the state after the call. */
type Transition = readonly [result: string, next: State];

export interface Operation {
  readonly text: string;
  readonly isRead?: boolean;
  /** Makes the call, and describes its result. */
  readonly run: (options: CallOptions) => Promise<string>;
  readonly model: (state: State) => Transition;
  /** Replaces the model for a call that resolved after a connection loss: the states that can follow. */
  readonly afterLoss?: (state: State) => State[];
}

/** One client's calls on the object. Each function draws its arguments. */
export interface Operations {
  readonly read: () => Operation;
  readonly writes: readonly (() => Operation)[];
}

export interface Subject {
  readonly name: string;
  /** Whether the znode must exist, with the value 0, before the first call. */
  readonly needsZnode?: boolean;
  readonly open: (client: Client, seen: Seen) => Operations | Promise<Operations>;
}

/** The version that a call of any client returned last. Conditional calls use it, so that many of them match. */
export interface Seen {
  version: number;
  mzxid: bigint;
}

export const path = "/subject";

export function pick<T>(choices: readonly T[]): T {
  return choices[Math.floor(Math.random() * choices.length)] as T;
}

const anyValue = (): number => pick([0, 1, 2]);
const valueOf = (state: State): number => state.at(-1) ?? 0;
const versionOf = (state: State): number => state.length - 1;
const describe = (value: number, version: number): string => `${value} at version ${version}`;
const keep = (state: State): Transition => [describe(valueOf(state), versionOf(state)), state];
const write = (state: State, value: number): Transition => keep([...state, value]);
const writeIfChanged = (state: State, value: number): Transition =>
  state.at(-1) === value ? keep(state) : write(state, value);
const writeAt = (state: State, value: number, version: number): Transition =>
  versionOf(state) === version ? write(state, value) : ["BAD_VERSION", state];

/**
 * After a lost response, a `set()` without a version succeeds if it finds its value, whichever client wrote it, and
 * returns the version that it found (docs/recipes/counters-and-values.md).
 */
const setAfterLoss = (state: State, value: number): State[] => [[...state, value], writeIfChanged(state, value)[1]];

function record(seen: Seen, value: number, { version, mzxid }: Seen): string {
  Object.assign(seen, { version, mzxid });
  return describe(value, version);
}

/** The callback of an `edit()`. Most leave some values unchanged. */
function anyChange(): { readonly text: string; readonly apply: (n: number) => number } {
  const value = anyValue();
  return pick([
    { text: `n = ${value}`, apply: () => value },
    { text: `n = max(n, ${value})`, apply: (n: number) => Math.max(n, value) },
    { text: "n = (n + 1) % 3", apply: (n: number) => (n + 1) % 3 },
  ]);
}

const schema = z.object({ n: z.number() });

function quorumGet(client: Client, seen: Seen): Operation {
  return {
    text: "get() after a quorum sync",
    isRead: true,
    run: async (options) => {
      const node = await readNewest(client, path, options);
      if (node === undefined) return describe(0, -1);
      return record(seen, schema.parse(JSON.parse(Buffer.from(node.data ?? []).toString())).n, node.stat);
    },
    model: keep,
  };
}

async function openConfig(client: Client, seen: Seen, hasHistory: boolean): Promise<Operations> {
  // The history keeps every version of a run.
  const config = await ConfigWatcher.open(client, path, {
    schema,
    default: { n: 0 },
    ...(hasHistory && { history: 100 }),
  });
  const result = ({ value, version, mzxid }: Awaited<ReturnType<typeof config.set>>): string =>
    record(seen, value.n, { version, mzxid });
  const set = (n = anyValue()): Operation => ({
    text: `set(${n})`,
    run: (options) => config.set({ n }, options).then(result),
    model: (state) => write(state, n),
    // A history identifies each write.
    ...(!hasHistory && { afterLoss: (state: State) => setAfterLoss(state, n) }),
  });
  const setAt = (n = anyValue(), version = Math.max(0, seen.version)): Operation => ({
    text: `set(${n}, { version: ${version} })`,
    run: (options) => config.set({ n }, { ...options, version }).then(result),
    model: (state) => (state.length === 0 ? ["NO_NODE", state] : writeAt(state, n, version)),
  });
  const edit = ({ text, apply } = anyChange()): Operation => ({
    text: `edit(${text})`,
    run: (options) => config.edit((draft) => ({ n: apply(schema.parse(draft).n) }), options).then(result),
    model: (state) => writeIfChanged(state, apply(valueOf(state))),
  });
  const rollback = (version = Math.max(0, seen.version + pick([-2, -1, 0, 1]))): Operation => ({
    text: `rollback(${version})`,
    run: (options) => config.rollback(version, options).then(result),
    model: (state) => {
      const value = state[version];
      if (value === undefined) return ["VERSION_NOT_KEPT", state];
      return version === versionOf(state) ? keep(state) : write(state, value);
    },
  });
  return {
    // `config.value` is only eventually consistent.
    read: () => quorumGet(client, seen),
    writes: [set, setAt, edit, edit, ...(hasHistory ? [rollback, rollback] : [])],
  };
}

function openCounter(client: Client): Operations {
  const counter = new AtomicCounter(client, path);
  const change = (
    text: string,
    call: (options: CallOptions) => Promise<{ readonly before: bigint; readonly after: bigint }>,
    apply: (n: number) => number,
  ): Operation => ({
    text,
    run: (options) => call(options).then(({ before, after }) => `from ${before} to ${after}`),
    model: (state) => [`from ${valueOf(state)} to ${apply(valueOf(state))}`, [apply(valueOf(state))]],
  });
  return {
    read: () => ({
      text: "get()",
      isRead: true,
      run: (options) => counter.get(options).then(String),
      model: (state) => [String(valueOf(state)), state],
    }),
    writes: [
      (amount = pick([-1, 0, 1])) =>
        change(
          `add(${amount})`,
          (options) => counter.add(amount, options),
          (n) => n + amount,
        ),
      (value = anyValue()) =>
        change(
          `set(${value})`,
          (options) => counter.set(value, options),
          () => value,
        ),
      (expected = anyValue(), next = anyValue()) =>
        change(
          `compareAndSet(${expected}, ${next})`,
          (options) => counter.compareAndSet(expected, next, options),
          (n) => (n === expected ? next : n),
        ),
    ],
  };
}

function openSharedValue(client: Client, seen: Seen): Operations {
  const shared = new SharedValue(client, path, { schema: z.number(), initial: 0 });
  const result = (state: Seen & { readonly value: number }): string => record(seen, state.value, state);
  return {
    read: () => ({ text: "get()", isRead: true, run: (options) => shared.get(options).then(result), model: keep }),
    writes: [
      (n = anyValue()) => ({
        text: `set(${n})`,
        run: (options) => shared.set(n, options).then(result),
        model: (state) => write(state, n),
        afterLoss: (state) => setAfterLoss(state, n),
      }),
      (n = anyValue(), { version } = seen) => ({
        text: `set(${n}, { version: ${version} })`,
        run: (options) => shared.set(n, { ...options, version }).then(result),
        model: (state) => writeAt(state, n, version),
      }),
      ({ text, apply } = anyChange()) => ({
        text: `edit(${text})`,
        run: (options) =>
          shared
            .edit(apply, options)
            .then(
              ({ before, after }) => `from ${before.kind === "value" ? before.value : before.kind} to ${result(after)}`,
            ),
        model: (state) => {
          const [after, next] = writeIfChanged(state, apply(valueOf(state)));
          return [`from ${valueOf(state)} to ${after}`, next];
        },
      }),
      (n = anyValue(), stamp = { ...seen }) => ({
        text: `compareAndSet(version ${stamp.version}, ${n})`,
        run: async (options) => {
          const { swapped, current } = await shared.compareAndSet(stamp, n, options);
          return `${swapped ? "" : "not swapped: "}${current.kind === "value" ? result(current) : current.kind}`;
        },
        model: (state) =>
          versionOf(state) === stamp.version ? write(state, n) : [`not swapped: ${keep(state)[0]}`, state],
      }),
    ],
  };
}

function openZnode(client: Client, seen: Seen): Operations {
  const set = (version?: number, n = anyValue()): Operation => ({
    text: version === undefined ? `set(${n})` : `set(${n}, { version: ${version} })`,
    run: async (options) => record(seen, n, await client.set(path, JSON.stringify({ n }), { ...options, version })),
    model: (state) => writeAt(state, n, version ?? versionOf(state)),
  });
  const setAt = (): Operation => set(Math.max(0, seen.version));
  return { read: () => quorumGet(client, seen), writes: [set, setAt, setAt] };
}

export const subjects: readonly Subject[] = [
  { name: "a ConfigWatcher", open: (client, seen) => openConfig(client, seen, false) },
  { name: "a ConfigWatcher with a history", open: (client, seen) => openConfig(client, seen, true) },
  { name: "an AtomicCounter", open: openCounter },
  { name: "a SharedValue", open: openSharedValue },
  { name: "a versioned znode", needsZnode: true, open: openZnode },
];
