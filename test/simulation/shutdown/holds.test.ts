import { LeaderLatch } from "@quorate/leader";
import { Mutex, ReadWriteLock } from "@quorate/lock";
import { Queue, WorkerId } from "@quorate/sync";
import { describe, expect, test } from "vitest";
import { type AnyLease } from "../../support/any-lease.ts";
import { sleep } from "../../support/sleep.ts";
import { type AnyLock, lockKinds } from "../support/lock-kinds.ts";
import { expectShutdown, type Section, type Service, type Work } from "./service.ts";

function row(title: string, maxMs: number, start: Work["start"], more: Partial<Work> = {}): void {
  test(title, () => expectShutdown({ maxMs, start, ...more }));
}

async function holdAndRelease(acquiring: Promise<AnyLease | undefined>, section: Section): Promise<void> {
  await using lease = await acquiring;
  await (lease === undefined ? sleep(50) : section(lease));
}

const methods: Record<string, (lock: AnyLock, section: Section) => Promise<void>> = {
  "run()": (lock, section) => lock.run(section),
  "acquire()": (lock, section) => holdAndRelease(lock.acquire(), section),
  "tryAcquire()": (lock, section) => holdAndRelease(lock.tryAcquire(), section),
};

const stopped = { stopsLoops: true };
const named = { warns: /still held: lock \/a\. Stop timers and consumers first/ };
const finishesOne = { check: (s: Service) => expect(s.finishedSections).toBe(1) };
const hang = (s: Service): void => s.spawn(s.mutex().run(() => sleep(90_000)));
const onServers = (s: Service, action: "pause" | "resume" | "kill", delayMs: number): void => {
  for (const id of [1, 2, 3]) setTimeout(() => s.ensemble[action](id), delayMs);
};

describe.for(Object.entries(methods))("shutdown() cuts no critical section of %s", ([, hold]) => {
  for (const { name, create } of lockKinds) {
    row(`of ${name}`, 3_000, (s) => s.spawn(hold(create(s.client), s.section(3_000))), finishesOne);
    const loops = (s: Service): void => {
      const lock = create(s.client);
      s.loops(4, (i) => hold(lock, s.section(600 + i * 70)));
    };
    // Shared holds overlap, so their loops never leave a moment without one.
    row(`in four loops on ${name}`, 2_500, loops, { stopsLoops: /read|semaphore/.test(name) });
  }
  const single = (s: Service, i: number, ms: number) => hold(s.mutex(`/a${i}`), s.section(ms));
  const nested = (s: Service, i: number, ms: number) => {
    const inner = () => hold(s.mutex(`/b${i}`), s.section(100));
    return hold(s.mutex(`/a${i}`), s.section(ms, inner));
  };
  row("that takes a further lock", 3_000, (s) => s.spawn(nested(s, 0, 2_000)));
  row("in eight stopped loops", 9_000, (s) => s.loops(8, (i) => single(s, i, 3_000 + i * 170)), stopped);
  row("in eight stopped nesting loops", 4_000, (s) => s.loops(8, (i) => nested(s, i, 600 + i * 70)), stopped);
  row("in a running timer on one lock", 1_500, (s) => s.every(200, () => single(s, 0, 900)));
  row("in a stopped timer on many locks", 3_000, (s) => s.every(200, (i) => single(s, i, 900)), stopped);
  row("in a stopped timer with nested locks", 3_000, (s) => s.every(200, (i) => nested(s, i, 900)), stopped);
});

describe("shutdown() waits for", () => {
  row("a reentrant call", 3_000, (s) => {
    const lock = new Mutex(s.client, "/a", { reentrant: true });
    s.spawn(lock.run(s.section(2_000, () => lock.run(s.section(100)))));
  });
  row("100 nested calls with a timeout", 9_000, (s) => {
    const calls = async (): Promise<void> => {
      for (let i = 0; i < 100; i++) await s.mutex("/b").run(s.section(1), { timeoutMs: 500 });
    };
    s.spawn(s.mutex().run(s.section(1_000, calls)));
  });
  row("a nested call from another asynchronous context", 3_000, (s) => {
    const inPool = sleep(2_500).then(() => s.mutex("/b").run(s.section(100)));
    s.spawn(s.mutex().run(s.section(2_000, () => inPool)));
  });
  row("a downgraded lock", 4_000, async (s) => {
    const writer = await new ReadWriteLock(s.client, "/a").write.acquire();
    s.spawn(sleep(1_000).then(() => holdAndRelease(writer.downgrade(), s.section(2_000))));
  });
  row("a callback with runTimeoutMs", 3_000, (s) => s.spawn(s.mutex().run(s.section(3_000), { runTimeoutMs: 9_000 })));
  const handOffs = (s: Service): void => {
    const lock = new Mutex(s.client, "/a", { handOffs: 1_000 });
    s.loops(3, () => lock.run(s.section(900)));
  };
  row("a hand-off under an old znode", 1_500, handOffs, { afterMs: 60_000 });
  const delayed = { lockDelayMs: 9_000 };
  // The offsets cover each phase of the waiter's handover in which the session can end.
  for (let ms = 3_000; ms < 3_010; ms++) {
    row(
      `a release after ${ms} ms, and leaves no lock delay`,
      3_000,
      (s) => s.loops(2, () => new Mutex(s.client, "/a", delayed).run(s.section(ms))),
      {
        check: (s) => new Mutex(s.other, "/a", delayed).acquire({ timeoutMs: 1_000 }),
      },
    );
  }
  row("a long section, while a timer's calls meet their timeout", 11_000, (s) => {
    s.spawn(s.mutex().run(s.section(2_000)));
    s.spawn(sleep(1_000).then(() => s.mutex("/c").run(s.section(9_000))));
    s.every(300, () => s.mutex("/b").run(s.section(50), { timeoutMs: 500 }));
  });
  row("a section during a short outage", 9_000, (s) => {
    s.spawn(s.mutex().run(s.section(5_000)));
    onServers(s, "pause", 1_000);
    onServers(s, "resume", 2_000);
  });
  row("a leader's term", 3_000, (s) => s.spawn(new LeaderLatch(s.client, "/l").run(s.section(3_000))));
});

describe("shutdown() waits for an item of take()", () => {
  const queue = (s: Service): Queue => new Queue(s.other, "/q");
  const acks = async (s: Service): Promise<void> => {
    const item = await (await s.queueOf(1)).take();
    s.spawn(sleep(3_000).then(() => item.ack()));
  };
  row("until its ack", 3_000, acks, { check: async (s) => expect(await queue(s).size()).toBe(0) });

  for (const timeoutMs of [28_000, Number.POSITIVE_INFINITY]) {
    const acksLate = async (s: Service): Promise<void> => {
      const item = await (await s.queueOf(1)).take();
      s.spawn(
        s
          .section(45_000)(item)
          .then(() => item.ack()),
      );
    };
    row(`of any age, with timeoutMs ${timeoutMs}`, 5_200, acksLate, {
      timeoutMs,
      afterMs: 40_000,
      check: async (s) => expect(await queue(s).size()).toBe(0),
    });
    row(`for a limited time, with timeoutMs ${timeoutMs}`, 28_200, async (s) => (await s.queueOf(1)).take(), {
      timeoutMs,
      afterMs: 60_000,
      warns: /still held: an item of queue \/q\. .* Ack or release each taken item/,
    });
  }

  for (const afterMs of [3_000, 3_005]) {
    const postpones = async (s: Service): Promise<void> => {
      const item = await (await s.queueOf(1)).take();
      onServers(s, "pause", afterMs - 1);
      onServers(s, "resume", afterMs + 100);
      s.spawn(sleep(afterMs).then(() => item.release({ delayMs: 900_000 })));
    };
    row(`until a slow release at ${afterMs} ms has stored its delay`, 3_000, postpones, {
      check: async (s) => expect(await queue(s).stats()).toMatchObject({ delayed: 1 }),
    });
  }

  for (const count of [1, 4]) {
    const consumes = async (s: Service): Promise<void> => {
      const items = await s.queueOf(60);
      s.loops(count, async (i) => {
        const item = await items.take();
        await s.section(3_000 + i * 170, () => s.mutex().run(s.section(50)))(item);
        await item.ack();
      });
    };
    row(`in ${count} loops, and the next items lose no attempt`, 9_000, consumes, {
      stopsLoops: count > 1,
      check: async (s) => {
        for (let i = 0; i < 8; i++) expect((await queue(s).take()).attempts).toBe(1);
      },
    });
  }

  row("whose holder completes a batch", 4_000, async (s) => {
    const items = await s.queueOf(60);
    s.loops(1, async () => {
      const first = await items.take();
      const batch = [first];
      while (batch.length < 5) await s.section(400, async () => batch.push(await items.take()))(first);
      for (const item of batch) await item.ack();
    });
  });
});

describe("shutdown() with close hooks", () => {
  const lock = (s: Service) => () => s.mutex().run(s.section(100), { timeoutMs: 300 });
  row("lets a holder finish before a hook closes the pool", 9_000, (s) => {
    s.serve(s.closePool);
    s.spawn(s.mutex().run(s.section(8_000)));
  });
  row("lets a holder finish after its downgrade, before a hook closes the pool", 9_000, async (s) => {
    s.serve(s.closePool);
    const writer = await new ReadWriteLock(s.client, "/a").write.acquire();
    s.spawn(sleep(6_000).then(() => holdAndRelease(writer.downgrade(), s.section(2_000))));
  });
  const leavesWork = (s: Service) =>
    s.serve(s.closePool, () => {
      s.spawn(s.mutex().run(s.section(2_000)));
      return sleep(500);
    });
  row("lets work that the last request has left finish before a hook closes the pool", 9_000, leavesWork, finishesOne);
  const releasesInHook = async (s: Service): Promise<void> => {
    const lease = await s.mutex().acquire();
    s.serve(() => lease.release());
  };
  row("runs a hook that releases a young lock 3 s before timeoutMs", 25_200, releasesInHook);
  row("grants a lock to a hook", 7_000, (s) => s.serve(lock(s)), finishesOne);
  row("grants a lock to a hook after an endless response", 28_000, (s) => s.serve(lock(s), () => sleep(90_000)), {
    ...finishesOne,
    warns: /HTTP/,
  });
  const twoServers = (s: Service): void => {
    s.serve(() => {});
    s.serve(
      () => {},
      () => sleep(2_000).then(lock(s)),
    );
  };
  row("grants a lock to the last request of a second server", 9_000, twoServers, finishesOne);
  const consumer = (s: Service): void => {
    const stop = new AbortController();
    const loops = [0, 1, 2, 3].map(async (i) => {
      while (!stop.signal.aborted) await s.mutex(`/a${i}`).run(s.section(600 + i * 70));
    });
    s.serve(() => {
      stop.abort();
      return Promise.all(loops).then(s.closePool);
    });
  };
  row("lets a hook stop a consumer and await it", 9_500, consumer);
  row("runs a hook although a section hangs", 28_000, (s) => [s.serve(s.closePool), hang(s)], {
    ...named,
    check: (s) => expect(s.isPoolClosed).toBe(true),
  });
});

describe("shutdown() names, and does not wait for,", () => {
  for (const timeoutMs of [0, 800])
    row(`a hold beyond timeoutMs ${timeoutMs}`, timeoutMs + 10, hang, { ...named, timeoutMs });
});

describe("shutdown() does not wait for", () => {
  for (const { name, create, block } of lockKinds) {
    row(`${name} that was released`, 200, async (s) => {
      for (const hold of Object.values(methods)) await hold(create(s.client), s.section(1));
    });
    row(`a call that waits for ${name}`, 200, (s) => block(s.other).then(() => s.spawn(create(s.client).acquire())), {
      check: (s) => expect(s.errors).toMatchObject([{ code: "CLOSED" }]),
    });
  }
  row("a take() on an empty queue", 200, (s) => s.spawn(new Queue(s.client, "/q").take()));
  row("a WorkerId", 200, (s) => WorkerId.acquire(s.client, "/ids", { count: 4 }));
  row("a lease that an outage has ended", 12_000, (s) => [hang(s), onServers(s, "kill", 400)]);
  row("a lock's release in an outage", 6_000, (s) => {
    s.spawn(s.mutex().run(() => sleep(2_000)));
    onServers(s, "kill", 400);
  });
  row("a lease whose znode was deleted", 2_000, (s) => [hang(s), setTimeout(() => s.ensemble.delete("/a"), 2_000)]);
  row("a holder after close()", 2_000, (s) => [hang(s), setTimeout(() => void s.client.close(), 2_000)]);
});

describe("as the manual states, shutdown()", () => {
  const awaitsIt = (s: Service) => s.spawn(s.mutex().run(() => sleep(59_000).then(() => s.shutdown())));
  row("ends at its deadline if a callback awaits it", 27_200, awaitsIt, { ...named, afterMs: 60_000 });
  const overlapping = (s: Service) => s.loops(8, (i) => s.mutex(`/a${i}`).run(s.section(3_000 + i * 170)));
  row("cuts overlapping loops at its deadline", 28_000, overlapping, { warns: /still held/, faults: ["cut"] });
});
