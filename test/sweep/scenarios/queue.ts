import { Queue, type QueueItem, type QueueOptions } from "@quorate/sync";
import { expect, vi } from "vitest";
import { sleep } from "../../support/sleep.ts";
import type { Scenario, Scene } from "../support/scenario.ts";
import { pair, textAt } from "../support/steps.ts";

interface QueueScene extends Scene {
  readonly mine: Queue<string>;
  readonly theirs: Queue<string>;
  /** How many items have this value. */
  readonly count: (value: string) => Promise<number>;
  /** Takes an item with the client under test. The end of the round releases it. */
  readonly take: () => Promise<QueueItem<string>>;
}

/** Each round starts with an empty queue: the other client must be able to consume what round 1 has left. */
function queued(
  name: string,
  options: QueueOptions<string>,
  play: (scene: QueueScene, round: number) => Promise<unknown>,
): Scenario {
  return {
    name,
    hasAcl: true,
    recoversWrites: true,
    samplesLateWrites: name === "Queue producer" || name === "Queue consumer that waits and acks",
    unsupported: ["3.4"],
    // A queue keeps its unused marker for the next transaction.
    lingersMs: 200,
    start(scene) {
      const { acl } = scene;
      const [mine, theirs] = pair(scene, (client) => new Queue<string>(client, "/queue", { ...options, acl }));
      const count: QueueScene["count"] = async (value) =>
        (await theirs.list()).filter((item) => item.value === value).length;
      const take: QueueScene["take"] = async () => {
        const item = await scene.waits((call) => mine.take(call));
        scene.defer(() => scene.cleans(() => item.release()));
        scene.occupies(item.id, item);
        return item;
      };
      return async (round) => {
        if (round > 1) {
          while ((await theirs.size()) > 0) await (await theirs.take()).ack();
          await theirs.failed.deleteAll();
        }
        await play({ ...scene, mine, theirs, count, take }, round);
      };
    },
  };
}

export const queueScenarios: readonly Scenario[] = [
  queued("Queue producer", {}, async ({ mine, count, writes }) => {
    await writes(
      (call) => mine.put("plain", call),
      () => count("plain"),
    );
    await writes(
      (call) => mine.put("keyed", { key: "key", delayMs: 1, ...call }),
      () => count("keyed"),
    );
    await writes(
      (call) => mine.putMany(["many", "many"], call),
      async () => (await count("many")) / 2,
    );
  }),
  queued("Queue producer that waits for capacity", { maxItems: 1 }, async ({ mine, theirs, count, ...scene }) => {
    await theirs.put("theirs");
    const item = await theirs.take();
    scene.meanwhile(() => sleep(50).then(() => item.ack()));
    await scene.writes(
      (call) => mine.put("mine", call),
      () => count("mine"),
    );
    expect(await count("theirs")).toBe(0);
  }),
  queued("Queue producers near maxItems", { maxItems: 2 }, async ({ mine, theirs, count, client, other, ...scene }) => {
    const size = async (): Promise<number> => (await other.children("/queue/items")).length;
    await theirs.put("first");
    // The other producer competes for the last capacity right after the client under test has counted the items.
    let onCounted = (): void => {};
    const counted = new Promise<void>((resolve) => (onCounted = resolve));
    const session = await scene.waits((call) => client.whenConnected(call));
    const exists = session.exists.bind(session);
    using _spy = vi.spyOn(session, "exists").mockImplementation(async (path, options) => {
      const stat = await exists(path, options);
      if (path === "/queue/items") onCounted();
      return stat;
    });
    let most = 0;
    scene.meanwhile(async ({ signal }) => {
      await Promise.race([counted, sleep(1_500)]);
      const putting = theirs.put("theirs", { signal }).catch(() => {});
      await sleep(2_000);
      most = await size();
      await (await theirs.take()).ack();
      await putting;
    });
    await scene.writes(
      (call) => mine.put("mine", call),
      () => count("mine"),
    );
    await scene.until(() => most > 0);
    expect(most).toBeLessThanOrEqual(2);
    expect(await size()).toBeLessThanOrEqual(2);
  }),
  queued("Queue consumer that waits and acks", {}, async ({ theirs, other, acl, take, ...scene }, round) => {
    scene.meanwhile(() => sleep(50).then(() => theirs.put("job", { key: "key" })));
    const item = await take();
    await scene.work();
    await scene.writes(
      (call) => item.ack({ with: (effects) => effects.create(`/done-${round}`, "done", { acl }), ...call }),
      async () => {
        const isDone = (await textAt(other, `/done-${round}`)) === "done";
        expect(await theirs.size()).toBe(isDone ? 0 : 1);
        return isDone;
      },
    );
  }),
  queued("Queue consumer that releases and dead-letters", { maxAttempts: 9 }, async ({ theirs, take, ...scene }) => {
    await theirs.put("job");
    const first = await take();
    await scene.cleans(() => first.release());
    const second = await take();
    await scene.cleans(() => second.release({ delayMs: 1 }));
    const third = await take();
    await scene.writes(
      (call) => third.deadLetter({ reason: "poison", ...call }),
      async () => (await theirs.failed.list()).length,
    );
    expect(await theirs.size()).toBe(0);
  }),
  queued("Queue.run() with a job that fails", {}, async ({ mine, theirs, runs, until, occupies }) => {
    await theirs.putMany(["good", "bad"]);
    const done = new Set<string>();
    let hasFailed = false;
    const work = (item: QueueItem<string>): void => {
      occupies(item.id, item);
      if (item.value === "bad" && !hasFailed) {
        hasFailed = true;
        throw new Error("the job fails");
      }
      done.add(item.value);
    };
    runs((call) => mine.run(work, { concurrency: 2, backoff: { initialMs: 10, maxMs: 10 }, ...call }));
    await until(async () => done.size === 2 && (await theirs.size()) === 0);
  }),
  queued("Queue.consume()", {}, async ({ mine, theirs, runs, until }) => {
    let deliveries = 0;
    await theirs.put("job");
    runs(async (call) => {
      // The loop releases the first delivery.
      for await (const item of mine.consume(call)) if (++deliveries > 1) await item.ack().catch(() => {});
    });
    await until(async () => (await theirs.size()) === 0);
  }),
  queued("Queue observer", {}, async ({ mine, theirs, reads }) => {
    await theirs.putMany(["claimed", "ready"]);
    await using _item = await theirs.take();
    const stats = { ready: 1, delayed: 0, claimed: 1, failed: 0 };
    await reads(
      (call) => mine.size(call),
      (size) => expect(size).toBe(2),
    );
    await reads(
      (call) => mine.stats(call),
      (found) => expect(found).toEqual(stats),
    );
    await reads(
      (call) => mine.progress(call),
      (found) => expect(found).toMatchObject(stats),
    );
    await reads(
      (call) => mine.list(call),
      (items) => expect(items).toHaveLength(2),
    );
  }),
  {
    ...queued("Queue dead letters", {}, async ({ mine, theirs, count, reads, writes }) => {
      const deadLetter = async (value: string): Promise<string> => {
        await theirs.put(value, { priority: 9 });
        await (await theirs.take()).deadLetter();
        return (await theirs.failed.list())[0]?.id ?? "";
      };
      const isEmpty = async (): Promise<boolean> => (await theirs.failed.list()).length === 0;
      const deleted = await deadLetter("deleted");
      await reads(
        (call) => mine.failed.list(call),
        (items) => expect(items).toMatchObject([{ id: deleted }]),
      );
      await writes((call) => mine.failed.delete(deleted, call), isEmpty);
      await deadLetter("deleted");
      await writes((call) => mine.failed.deleteAll(call), isEmpty);
      const retried = await deadLetter("retried");
      await writes(
        (call) => mine.failed.retry(retried, call),
        () => count("retried"),
      );
      await (await theirs.take()).deadLetter();
      await writes(
        (call) => mine.failed.retryAll(call),
        () => count("retried"),
      );
    }),
    // Deleting a dead letter is a plain write, whose outcome can be unknown.
    recoversWrites: false,
    // A read-only member lacks the dead letters that were added after it lost the quorum.
    allows: (effect) => (effect === "read-only" ? "NO_NODE" : undefined),
  },
];
