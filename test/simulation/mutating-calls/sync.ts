import type { Client } from "@quorate/core";
import {
  AtomicCounter,
  Barrier,
  CountDownLatch,
  DoubleBarrier,
  IdGenerator,
  SharedValue,
  type SharedVersion,
  WorkerId,
} from "@quorate/sync";
import { isDefined, path, type Row, rowsOf, type Step, valueIn } from "./row.ts";

const change = ({ before, after, swapped }: { before: unknown; after: unknown; swapped?: boolean }) => ({
  before,
  after,
  swapped,
});
const increment = (b: AtomicCounter) => b.increment().then(change);

const counter = rowsOf<AtomicCounter>(
  { make: (client) => new AtomicCounter(client, path), before: (a) => a.set(1), warm: (b) => b.add(0) },
  [
    { name: "AtomicCounter.set() back to the old value", write: (a) => a.set(2), call: (b) => b.set(1).then(change) },
    { name: "AtomicCounter.add(0) after set()", write: (a) => a.set(2), call: (b) => b.add(0).then(change) },
    { name: "AtomicCounter.increment() after set()", write: (a) => a.set(5), call: increment },
    { name: "AtomicCounter.decrement() after set()", write: (a) => a.set(5), call: (b) => b.decrement().then(change) },
    { name: "AtomicCounter.subtract() after set()", write: (a) => a.set(5), call: (b) => b.subtract(2).then(change) },
    {
      name: "AtomicCounter.compareAndSet() from A's value",
      write: (a) => a.set(2),
      call: (b) => b.compareAndSet(2, 3).then(change),
    },
    {
      name: "AtomicCounter.compareAndSet() from the old value",
      write: (a) => a.set(2),
      call: (b) => b.compareAndSet(1, 1).then(change),
    },
    {
      name: "AtomicCounter.increment() after a reset from the maximum",
      before: (a) => a.set(2n ** 63n - 1n),
      write: (a) => a.set(0),
      call: increment,
    },
    { name: "AtomicCounter.increment() after a delete", write: (_, s) => s.clientA.delete(path), call: increment },
    {
      name: "AtomicCounter.increment() after a repair",
      before: (_, s) => s.clientA.create(path, "bad", { parents: true }),
      warm: undefined,
      write: (_, s) => s.clientA.set(path, Buffer.alloc(8)),
      call: increment,
    },
  ],
);

const claim = (client: Client) => WorkerId.acquire(client, path, { count: 1 });

const ids = [
  ...rowsOf<IdGenerator>(
    { make: (client) => new IdGenerator(client, path, { blockSize: 10 }), before: (a) => a.next() },
    [
      {
        name: "IdGenerator.next() after its counter is raised",
        write: (_, s) => new AtomicCounter(s.clientA, path).set(500),
        call: (b) => b.next(),
      },
    ],
  ),
  ...rowsOf<Client, { worker: WorkerId }>({ make: (client) => client }, [
    {
      name: "WorkerId.acquire() after release()",
      before: async (a, s) => (s.worker = await claim(a)),
      write: (_, s) => s.worker.release(),
      call: (b) => claim(b).then(({ id }) => id),
    },
    {
      name: "WorkerId.release() after a delete",
      isWarmOnly: true,
      warm: async (b, s) => (s.worker = await claim(b)),
      write: (a) => a.delete(path, { recursive: true }),
      call: (_, s) => s.worker.release(),
    },
  ]),
];

type Flag = { on?: boolean };
type Versions = { old: SharedVersion<Flag>; latest: SharedVersion<Flag> };
const turnOn: Step<SharedValue<Flag>, Versions> = async (a, s) => (s.latest = await a.set({ on: true }));
const off = { on: false };

const sharedValue = rowsOf<SharedValue<Flag>, Versions>(
  {
    make: (client) => new SharedValue<Flag>(client, path, { initial: {} }),
    before: async (a, s) => (s.old = await a.set(off)),
    warm: (b) => b.get(),
  },
  [
    { name: "SharedValue.set() back to the old value", write: turnOn, call: (b) => b.set(off).then(valueIn) },
    {
      name: "SharedValue.set() with the old version",
      write: turnOn,
      call: (b, s) => b.set(off, { version: s.old.version }).then(valueIn),
      rejects: "BAD_VERSION",
    },
    {
      name: "SharedValue.set() with A's version",
      write: turnOn,
      call: (b, s) => b.set(off, { version: s.latest.version }).then(valueIn),
    },
    {
      name: "SharedValue.edit() back to the old value",
      write: turnOn,
      call: (b) => b.edit((draft) => void (draft.on = false)).then(({ before, after }) => [before.value, after.value]),
    },
    {
      name: "SharedValue.compareAndSet() from A's value",
      write: turnOn,
      call: (b, s) => b.compareAndSet(s.latest, off).then(({ swapped }) => swapped),
    },
    {
      name: "SharedValue.compareAndSet() from the old value",
      write: turnOn,
      call: (b, s) => b.compareAndSet(s.old, off).then(({ swapped }) => swapped),
    },
  ],
);

/** The call waits for B, so the step only waits until its znodes are written. */
const start =
  (method: "enter" | "leave"): Step<DoubleBarrier> =>
  (a, s) => {
    a[method]().catch(() => {});
    return s.world.run("20ms");
  };

const barriers = [
  ...rowsOf<Barrier>({ make: (client) => new Barrier(client, path), warm: (b) => b.isSet() }, [
    { name: "Barrier.set() after remove()", before: (a) => a.set(), write: (a) => a.remove(), call: (b) => b.set() },
    { name: "Barrier.remove() after set()", write: (a) => a.set(), call: (b) => b.remove() },
  ]),
  ...rowsOf<DoubleBarrier>({ make: (client) => new DoubleBarrier(client, path, { members: 2, id: "m" }) }, [
    { name: "DoubleBarrier.enter() as the last member", write: start("enter"), call: (b) => b.enter().then(isDefined) },
    {
      name: "DoubleBarrier.leave() as the last member",
      isWarmOnly: true,
      before: start("enter"),
      warm: (b) => b.enter(),
      write: start("leave"),
      call: (b) => b.leave(),
    },
  ]),
];

const latchOf = (client: Client, count = 2) => new CountDownLatch(client, path, { count });
const countDown = (id: string) => (latch: CountDownLatch) => latch.countDown({ id });

const latch = rowsOf<CountDownLatch>({ make: latchOf, before: countDown("one"), warm: (b) => b.count() }, [
  {
    name: "CountDownLatch.countDown() with the same id after reset()",
    write: (a) => a.reset(),
    call: countDown("one"),
  },
  { name: "CountDownLatch.countDown() with A's id", write: countDown("two"), call: countDown("two") },
  {
    name: "CountDownLatch.countDown() after a delete",
    write: (_, s) => s.clientA.delete(path, { recursive: true }),
    call: countDown("one"),
  },
  {
    name: "CountDownLatch.countDown() after a reset to its count",
    before: (_, s) => latchOf(s.clientA, 5).count(),
    warm: undefined,
    write: (a) => a.reset(),
    call: countDown("one"),
  },
  {
    name: "CountDownLatch.countDown() after a reset to another count",
    write: (_, s) => latchOf(s.clientA, 5).reset(),
    call: countDown("two"),
    rejects: "COUNT_MISMATCH",
  },
  { name: "CountDownLatch.reset() after countDown()", write: countDown("two"), call: (b) => b.reset() },
]);

export const syncRows: readonly Row[] = [...counter, ...ids, ...sharedValue, ...barriers, ...latch];
