import { type Client, systemRandom } from "@quorate/core";
import { zookeeperTest } from "@quorate/testing/vitest";
import { beforeEach, describe, expect, vi } from "vitest";
import { eventually } from "../../../../test/support/eventually.ts";
import { failureOf } from "../../../../test/support/failures.ts";
import { DoubleBarrier } from "../../src/double-barrier/double-barrier.ts";
import { beforeNextCommit } from "../support/meanwhile.ts";

/** Watches and ephemeral znodes left behind fail the test. */
const test = zookeeperTest({ listen: false });

let path = "";
let tests = 0;

beforeEach(() => {
  path = `/moments/${++tests}`;
});

const memberOf = (client: Client, id: string, members = 2): DoubleBarrier =>
  new DoubleBarrier(client, path, { members, id });

/** A member by another client: its znode alone. */
const guest = (client: Client, name: string): Promise<unknown> =>
  client.create(`${path}/${name}`, null, { mode: "ephemeral", parents: "container" });

/** Sorted, with `ready`. */
const at = async (client: Client): Promise<readonly string[]> => (await client.children(path)).sort();

/** The znode of one who is inside. */
async function seatOf(client: Client, id: string): Promise<string> {
  for (const name of await client.children(path)) {
    const { data } = await client.get(`${path}/${name}`);
    if (Buffer.from(data ?? []).includes(`"id":"${id}"`)) return `${path}/${name}`;
  }
  return expect.fail(`${id} is not inside`);
}

describe("between a look and what is done upon it", () => {
  test("whoever goes before the round is opened is not counted", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    await using other = await zookeeper.connect();
    await guest(other, "first");
    beforeNextCommit(client.session, async () => {
      await other.delete(`${path}/first`);
      await guest(other, "second");
    });
    await using stay = await memberOf(client, "a").enter();
    expect([...stay.members].sort()).toEqual(["a", "second"]);
    await other.delete(`${path}/second`);
  });

  test("whoever joins before the round is ended is in it, and waited for", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    await using other = await zookeeper.connect();
    const [a, b] = [memberOf(client, "a"), memberOf(other, "b")];
    const [, gone] = await Promise.all([a.enter(), b.enter()]);
    await other.delete(await seatOf(other, "b"));
    await eventually(() => gone.signal.aborted);
    const late = memberOf(other, "late");
    beforeNextCommit(client.session, () => late.enter());
    let left = 0;
    const leaving = a.leave().finally(() => left++);
    await eventually(async () => Buffer.from((await other.get(`${path}/ready`)).data ?? []).includes('"left":["'));
    expect(left).toBe(0);
    const ending = { members: 3, lost: ["b"], unknown: [] };
    expect(await Promise.all([leaving, late.leave()])).toEqual([ending, ending]);
    expect(await at(other)).toEqual([]);
  });

  test("of many who come together the last one opens, alone", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    const members = Array.from({ length: 30 }, (_, index) => memberOf(client, `${index}`, 30));
    // The others would do so after a while: not now.
    const random = vi.spyOn(systemRandom, "float").mockReturnValue(1e6);
    const transactions = vi.spyOn(client.session, "transaction");
    const stays = await Promise.all(members.map((member) => member.enter()));
    random.mockRestore();
    expect(transactions).toHaveBeenCalledTimes(1);
    expect(new Set(stays[0]?.members).size).toBe(30);
    await Promise.all(members.map((member) => member.leave()));
  });

  test("where the last one is gone before it opened, another does", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    await using other = await zookeeper.connect();
    await guest(other, "first");
    const create = client.session.create.bind(client.session);
    vi.spyOn(client.session, "create").mockImplementationOnce(async (...call) => {
      const seat = await create(...call);
      await guest(other, "last");
      await other.delete(`${path}/last`);
      return seat;
    });
    await using stay = await memberOf(client, "a").enter();
    expect([...stay.members].sort()).toEqual(["a", "first"]);
    await other.delete(`${path}/first`);
  });

  test("who looks as the last one ends the round is told how it ended", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    await using other = await zookeeper.connect();
    const [a, b] = [memberOf(client, "a"), memberOf(other, "b")];
    await Promise.all([a.enter(), b.enter()]);
    // The lowest stays until the others have gone.
    const isLowest = (await seatOf(client, "a")) < (await seatOf(client, "b"));
    const [last, going, { session }] = isLowest ? [a, b, other] : [b, a, client];
    const [get, children] = [session.get.bind(session), session.children.bind(session)];
    // Of its second look, once it has gone, the first read alone is from before the end.
    const looks = { ready: 0, names: 0 };
    let ending: ReturnType<DoubleBarrier["leave"]> | undefined;
    const end = (): Promise<unknown> => (ending ??= last.leave());
    vi.spyOn(session, "get").mockImplementation(async (where, callOptions) => {
      if (where === `${path}/ready` && ++looks.ready === 2) await end();
      return get(where, callOptions);
    });
    vi.spyOn(session, "children").mockImplementation(async (where, callOptions) => {
      if (++looks.names === 2) await end();
      return children(where, callOptions);
    });
    const ended = { members: 2, lost: [], unknown: [] };
    expect([await going.leave(), await ending]).toEqual([ended, ended]);
  });

  test("given up as it gets in: its seat is left, and the others can go on", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    await using other = await zookeeper.connect();
    const controller = new AbortController();
    beforeNextCommit(client.session, async () => controller.abort());
    expect(await failureOf(memberOf(client, "a", 1).enter({ signal: controller.signal }))).toMatchObject({
      code: "ABORTED",
    });
    await eventually(async () => (await at(other)).every((name) => name === "ready"));
    await using stay = await memberOf(other, "b", 1).enter();
    expect(stay.members).toEqual(["b"]);
  });

  test("given up and entered again at once: one seat, and no watch on the one before", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    await client.create(path, null, { parents: true });
    const member = memberOf(client, "a", 1);
    const controller = new AbortController();
    const create = client.session.create.bind(client.session);
    vi.spyOn(client.session, "create").mockImplementationOnce((...call) => {
      queueMicrotask(() => controller.abort());
      return create(...call);
    });
    expect(await failureOf(member.enter({ signal: controller.signal }))).toMatchObject({ code: "ABORTED" });
    await using stay = await member.enter();
    expect(stay.members).toEqual(["a"]);
    const seat = await seatOf(client, "a");
    await eventually(() => {
      const watched = zookeeper.server?.leaks().watches.map((watch) => watch.path);
      return watched?.length === 1 && watched[0] === seat;
    });
  });

  test("leaving, the first by name waits for the last, and the others for the first", async ({ zookeeper }) => {
    const clients = await Promise.all([0, 1, 2].map(() => zookeeper.connect()));
    const members = clients.map((client, index) => ({ client, member: memberOf(client, `${index}`, 3) }));
    await Promise.all(members.map(({ member }) => member.enter()));
    const seats = members.map(async (each, index) => ({ ...each, path: await seatOf(each.client, `${index}`) }));
    const [first, second, last] = (await Promise.all(seats)).sort((one, two) => (one.path < two.path ? -1 : 1));
    if (first === undefined || second === undefined || last === undefined) return expect.fail("not three");
    const awaited = async ({ client }: { readonly client: Client }): Promise<readonly string[]> => {
      const watches = zookeeper.server?.leaks().watches ?? [];
      return watches.filter(({ sessionId }) => sessionId === client.session.id).map((watch) => watch.path);
    };
    const leaving = [first.member.leave()];
    await eventually(async () => (await awaited(first)).includes(last.path));
    expect(await awaited(first)).not.toContain(second.path);
    leaving.push(second.member.leave());
    await eventually(async () => (await awaited(second)).includes(first.path));
    expect(await awaited(second)).not.toContain(last.path);
    leaving.push(last.member.leave());
    const ending = { members: 3, lost: [], unknown: [] };
    expect(await Promise.all(leaving)).toEqual([ending, ending, ending]);
    for (const client of clients) await client.close();
  });
});
