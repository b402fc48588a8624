import { type Client, systemRandom } from "@quorate/core";
import { Notifier } from "@quorate/core/internal";
import { zookeeperTest } from "@quorate/testing/vitest";
import { beforeEach, describe, expect, vi } from "vitest";
import { beforeNextCommit } from "../../../../test/support/client/before-next-commit.ts";
import { eventually } from "../../../../test/support/eventually.ts";
import { failureOf } from "../../../../test/support/failures.ts";
import { DoubleBarrier } from "../../src/double-barrier/double-barrier.ts";

/** A leaked watch or ephemeral znode fails the test. */
const test = zookeeperTest({ listen: false });

let path = "";
let tests = 0;

beforeEach(() => {
  path = `/races/${++tests}`;
});

const memberOf = (client: Client, id: string, members = 2): DoubleBarrier =>
  new DoubleBarrier(client, path, { members, id });

/** Creates only the znode of a member, as Curator or kazoo would. */
const guest = (client: Client, name: string): Promise<unknown> =>
  client.create(`${path}/${name}`, null, { mode: "ephemeral", parents: "container" });

/** The barrier's sorted children, including `ready`. */
const at = async (client: Client): Promise<readonly string[]> => (await client.children(path)).sort();

/** The path of a member's znode. */
async function memberPathOf(client: Client, id: string): Promise<string> {
  for (const name of await client.children(path)) {
    const { data } = await client.get(`${path}/${name}`);
    if (Buffer.from(data ?? []).includes(`"id":"${id}"`)) return `${path}/${name}`;
  }
  return expect.fail(`${id} is not inside`);
}

/** Runs `happen` after the server has listed the members, and before the client has the response. */
function afterNextListing({ session }: Client, happen: () => Promise<unknown>): void {
  const children = session.children.bind(session);
  vi.spyOn(session, "children").mockImplementationOnce(async (...call) => {
    const names = await children(...call);
    await happen();
    return names;
  });
}

describe("DoubleBarrier races between a read and the following write", () => {
  test("enter() does not count a member that disappears before the round opens", async ({ zookeeper }) => {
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

  test("enter() stays in the next round if that counts the member before it has withdrawn", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    await using other = await zookeeper.connect();
    const [slow, quick] = [memberOf(client, "slow"), memberOf(other, "quick")];
    const [stay] = await Promise.all([slow.enter(), quick.enter()]);
    await stay.release();
    const [isClosing, isWithdrawing, isCounted] = [new Notifier(), new Notifier(), new Notifier()];
    beforeNextCommit(other.session, () => (isClosing.notify(), isWithdrawing.wait()));
    const leaving = quick.leave();
    await isClosing.wait();
    afterNextListing(client, () => (isWithdrawing.notify(), isCounted.wait()));
    const entering = slow.enter();
    await leaving;
    await quick.enter();
    const counted = await memberPathOf(other, "slow");
    isCounted.notify();
    await entering;
    expect(await memberPathOf(other, "slow")).toBe(counted);
    const ending = { members: 2, lost: [], unknown: [] };
    expect(await Promise.all([slow.leave(), quick.leave()])).toEqual([ending, ending]);
  });

  test("enter() stays in the next round if a Curator member opens it before the withdrawal", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    await using other = await zookeeper.connect();
    const member = memberOf(client, "a");
    await guest(other, "first");
    await (await member.enter()).release();
    let counted = "";
    afterNextListing(client, async () => {
      await other.transaction().delete(`${path}/first`).delete(`${path}/ready`).commit();
      await guest(other, "second");
      counted = await memberPathOf(other, "a");
      await other.create(`${path}/ready`);
    });
    await using _stay = await member.enter();
    expect(await memberPathOf(other, "a")).toBe(counted);
    await other.delete(`${path}/second`);
  });

  test("leave() waits for a member that joins just before the round ends", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    await using other = await zookeeper.connect();
    const [a, b] = [memberOf(client, "a"), memberOf(other, "b")];
    const [, gone] = await Promise.all([a.enter(), b.enter()]);
    await other.delete(await memberPathOf(other, "b"));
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

  test("leave() stops waiting for a member of the next round when its own round ends", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    await using other = await zookeeper.connect();
    const [a, b] = [memberOf(client, "a"), memberOf(other, "b")];
    const [, stay] = await Promise.all([a.enter(), b.enter()]);
    await stay.release();
    // The name sorts first, so `a` waits for this znode.
    await guest(other, "!next");
    const leaving = a.leave();
    await eventually(() => zookeeper.server?.leaks().watches.some((watch) => watch.path === `${path}/!next`));
    await other.delete(`${path}/ready`);
    expect(await leaving).toMatchObject({ members: 2, lost: [] });
    await other.delete(`${path}/!next`);
  });

  test("only the last of many concurrent enter() calls opens the round", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    const members = Array.from({ length: 30 }, (_, index) => memberOf(client, `${index}`, 30));
    // Keep the other members from taking over after their delay.
    const random = vi.spyOn(systemRandom, "float").mockReturnValue(1e6);
    const transactions = vi.spyOn(client.session, "transaction");
    const stays = await Promise.all(members.map((member) => member.enter()));
    random.mockRestore();
    expect(transactions).toHaveBeenCalledTimes(1);
    expect(new Set(stays[0]?.members).size).toBe(30);
    await Promise.all(members.map((member) => member.leave()));
  });

  test("another member opens the round if the last to arrive disappears first", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    await using other = await zookeeper.connect();
    await guest(other, "first");
    const create = client.session.create.bind(client.session);
    vi.spyOn(client.session, "create").mockImplementationOnce(async (...call) => {
      const node = await create(...call);
      await guest(other, "last");
      await other.delete(`${path}/last`);
      return node;
    });
    await using stay = await memberOf(client, "a").enter();
    expect([...stay.members].sort()).toEqual(["a", "first"]);
    await other.delete(`${path}/first`);
  });

  test("leave() returns the round's result if the round ends during its read", async ({ zookeeper }) => {
    await using client = await zookeeper.connect();
    await using other = await zookeeper.connect();
    const [a, b] = [memberOf(client, "a"), memberOf(other, "b")];
    await Promise.all([a.enter(), b.enter()]);
    // The lowest stays until the others have gone.
    const isLowest = (await memberPathOf(client, "a")) < (await memberPathOf(client, "b"));
    const [last, going, { session }] = isLowest ? [a, b, other] : [b, a, client];
    const [get, children] = [session.get.bind(session), session.children.bind(session)];
    // In the second state read, after this member has left, only the first request predates the end of the round.
    const reads = { ready: 0, names: 0 };
    let ending: ReturnType<DoubleBarrier["leave"]> | undefined;
    const end = (): Promise<unknown> => (ending ??= last.leave());
    vi.spyOn(session, "get").mockImplementation(async (where, callOptions) => {
      if (where === `${path}/ready` && ++reads.ready === 2) await end();
      return get(where, callOptions);
    });
    vi.spyOn(session, "children").mockImplementation(async (where, callOptions) => {
      if (++reads.names === 2) await end();
      return children(where, callOptions);
    });
    const ended = { members: 2, lost: [], unknown: [] };
    expect([await going.leave(), await ending]).toEqual([ended, ended]);
  });

  test("enter() aborted while it opens the round deletes its znode, and others can enter", async ({ zookeeper }) => {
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

  test("enter() directly after an aborted enter() leaves one znode and one watch", async ({ zookeeper }) => {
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
    const node = await memberPathOf(client, "a");
    await eventually(() => {
      const watched = zookeeper.server?.leaks().watches.map((watch) => watch.path);
      return watched?.length === 1 && watched[0] === node;
    });
  });

  test("in leave(), the lowest member watches the highest and the others watch the lowest", async ({ zookeeper }) => {
    const clients = await Promise.all([0, 1, 2].map(() => zookeeper.connect()));
    const members = clients.map((client, index) => ({ client, member: memberOf(client, `${index}`, 3) }));
    await Promise.all(members.map(({ member }) => member.enter()));
    const nodes = members.map(async (each, index) => ({ ...each, path: await memberPathOf(each.client, `${index}`) }));
    const [first, second, last] = (await Promise.all(nodes)).sort((one, two) => (one.path < two.path ? -1 : 1));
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
