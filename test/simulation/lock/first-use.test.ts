/** What the check for unlisted znodes costs a connection that uses an existing directory for the first time. */
import { type Client, connect, wireDriver } from "@quorate/core";
import { LeaderLatch } from "@quorate/leader";
import { Mutex, Semaphore } from "@quorate/lock";
import { Schedule } from "@quorate/schedule";
import { WorkerId } from "@quorate/sync";
import { simulate } from "@quorate/testing/simulation";
import { expect, test } from "vitest";
import { sleep } from "../../support/sleep.ts";
import { distantTransport } from "../support/distant-transport.ts";
import { runs } from "../support/runs.ts";

/** Connects clients that are 20 ms away from their server, and that add the names of their requests to `sent`. */
function connectDistant(connectString: string, count: number, sent: string[] = []): Promise<Client[]> {
  const driver = wireDriver({ transport: distantTransport(20) });
  const open: typeof driver.open = (options, events) => {
    const session = driver.open(options, events);
    const request = session.request.bind(session);
    session.request = (operation) => {
      const { operations = [] } = operation as { readonly operations?: readonly { readonly path: string }[] };
      const isQuestion = operation.op === "multi" && operations.some(({ path }) => path.includes("_check_"));
      sent.push(isQuestion ? "question" : operation.op);
      return request(operation);
    };
    return session;
  };
  const options = { driver: Object.create(driver, { open: { value: open } }) };
  return Promise.all(Array.from({ length: count }, () => connect(connectString, options)));
}

const mutex = (client: Client): Pick<Mutex, "acquire"> => new Mutex(client, "/l");
const semaphore = (client: Client): Pick<Mutex, "acquire"> => new Semaphore(client, "/l", { limit: 3 });

test.for([
  { kind: "an existing mutex", lockOf: mutex, exists: true },
  { kind: "a new mutex", lockOf: mutex, exists: false },
  { kind: "an existing semaphore", lockOf: semaphore, exists: true },
  { kind: "a new semaphore", lockOf: semaphore, exists: false },
])("40 new clients pass $kind in at most 1.5 times the round trips of their second use", ({ lockOf, exists }) =>
  simulate(runs(2), async (world) => {
    const { connectString } = world.ensemble({ members: 1 });
    const use = async (client: Client): Promise<void> => {
      await using _lease = await lockOf(client).acquire();
      await sleep(5);
    };
    if (exists) await use(await connect(connectString));
    const clients = await connectDistant(connectString, 40);
    const passAll = async (): Promise<number> => {
      const start = world.now;
      await Promise.all(clients.map(use));
      return world.now - start;
    };
    expect((await passAll()) / (await passAll())).toBeLessThan(1.5);
  }),
);

const countQuestions = (sent: readonly string[]): number => sent.filter((op) => op === "question").length;

test("40 new clients that join a mutex 15 ms apart ask the leader at most two questions each", () =>
  simulate(runs(2), async (world) => {
    const { connectString } = world.ensemble({ members: 1 });
    await new Mutex(await connect(connectString), "/l").run(() => {});
    const sent: string[] = [];
    const use = async (client: Client, index: number): Promise<void> => {
      await sleep(index * 15);
      await new Mutex(client, "/l").run(() => sleep(5));
    };
    await Promise.all((await connectDistant(connectString, 40, sent)).map(use));
    expect(countQuestions(sent)).toBeLessThanOrEqual(2 * 40);
  }));

test("a waiter above a nested lock asks the leader one question, during its wait", () =>
  simulate(runs(1), async (world) => {
    const { connectString } = world.ensemble({ members: 1 });
    const admin = await connect(connectString);
    await new Mutex(admin, "/l").run(() => {});
    const lease = await mutex(admin).acquire();
    await new Mutex(admin, "/l/part").acquire();
    const sent: string[] = [];
    const [client] = (await connectDistant(connectString, 1, sent)) as [Client];
    const waiting = mutex(client).acquire();
    await sleep(3_000);
    expect(countQuestions(sent)).toBe(1);
    await Promise.all([lease.release(), waiting]);
    expect(countQuestions(sent)).toBe(1);
  }));

test.for([
  { kind: "mutex", lockOf: mutex, maxQuestions: 5 },
  { kind: "semaphore", lockOf: (client: Client) => new Semaphore(client, "/l", { limit: 1 }), maxQuestions: 10 },
])(
  "five idle waiters of a $kind check their directory in their turn, and not after a reconnect",
  ({ lockOf, maxQuestions }) =>
    simulate(runs(1), async (world) => {
      const { connectString } = world.ensemble();
      const [first, second] = connectString.split(",") as [string, string];
      const admin = await connect(connectString);
      await (await lockOf(admin).acquire()).release();
      const lease = await lockOf(admin).acquire();
      const sent: string[] = [];
      const clients = await connectDistant(first, 5, sent);
      const passing = Promise.all(clients.map(async (client) => (await lockOf(client).acquire()).release()));
      await sleep(2_000);
      sent.length = 0;
      for (const client of clients) client.setServers(second);
      await sleep(5_000);
      // The first waiter of a semaphore counts the permits again.
      expect(sent).toEqual(lockOf === mutex ? [] : ["getChildren"]);
      // Each waiter checks in its turn instead, once for each directory.
      await Promise.all([lease.release(), passing]);
      expect(countQuestions(sent)).toBeGreaterThan(0);
      expect(countQuestions(sent)).toBeLessThanOrEqual(maxQuestions);
    }),
);

test("20 standbys of an election send no listing and no write while the servers restart one by one", () =>
  simulate(runs(1), async (world) => {
    const ensemble = world.ensemble();
    const stand = (client: Client): void => {
      new LeaderLatch(client, "/l").run((term) => term.ended).catch(() => {});
    };
    const [former, leader] = [await connect(ensemble.connectString), await connect(ensemble.connectString)];
    for (const client of [former, leader]) {
      stand(client);
      await sleep(1_000);
    }
    await former.shutdown();
    const sent: string[] = [];
    for (const client of await connectDistant(ensemble.connectString, 20, sent)) stand(client);
    await sleep(20_000);
    sent.length = 0;
    for (const id of [1, 2, 3]) {
      ensemble.restart(id);
      await sleep(8_000);
    }
    expect(sent.filter((op) => op !== "getData")).toEqual([]);
    expect(sent.length).toBeLessThanOrEqual(3 * 20);
  }));

test("calls that time out in a queue that is too long to check poll its directory only once", () =>
  simulate(runs(1), async (world) => {
    const { connectString } = world.ensemble();
    const admin = await connect(connectString);
    await (await mutex(admin).acquire()).release();
    for (let count = 0; count < 300; count++)
      mutex(admin)
        .acquire()
        .catch(() => {});
    await sleep(2_000);
    const sent: string[] = [];
    const [client] = (await connectDistant(connectString, 1, sent)) as [Client];
    for (let count = 0; count < 5; count++)
      await expect(mutex(client).acquire({ timeoutMs: 3_000 })).rejects.toMatchObject({ code: "TIMEOUT" });
    expect(sent.length).toBeLessThanOrEqual(5 * 15);
  }));

test("30 participants of a schedule do not read each other's znodes to check its directory", () =>
  simulate(runs(1), async (world) => {
    const sent: string[] = [];
    const clients = await connectDistant(world.ensemble({ members: 1 }).connectString, 30, sent);
    const stop = new AbortController();
    const running = clients.map((client) =>
      new Schedule(client, "/job", { every: "1s" }).run(() => {}, { signal: stop.signal }),
    );
    await sleep(5_000);
    stop.abort();
    await Promise.allSettled(running);
    expect(sent.filter((op) => op === "exists").length).toBeLessThan(30 * 15);
  }));

test("50 clients that take worker ids together send at most 40 requests each, and few counts of descendants", () =>
  simulate(runs(2), async (world) => {
    const sent: string[] = [];
    const clients = await connectDistant(world.ensemble({ members: 1 }).connectString, 50, sent);
    await Promise.all(clients.map((client) => WorkerId.acquire(client, "/ids", { count: 1_024 })));
    expect(sent.length).toBeLessThanOrEqual(50 * 40);
    expect(sent.filter((op) => op === "getAllChildrenNumber").length).toBeLessThanOrEqual(10);
  }));
