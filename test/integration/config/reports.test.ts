import { ConfigWatcher } from "@quorate/config";
import { connect } from "@quorate/core";
import { expect, inject, test } from "vitest";
import * as z from "zod";
import { eventually } from "../../support/eventually.ts";
import { ownPath } from "../../support/servers/own-path.ts";

const { members } = inject("zookeeper");
const connectTo = (member: number) => connect(members[member % members.length] as string);

const schema = z.object({ db: z.object({ port: z.number() }) });

test("watchers on different servers report an applied version, a rejection and a rollback, until they close", async () => {
  await using operator = await connectTo(0);
  await using second = await connectTo(1);
  await using third = await connectTo(2);
  const root = await ownPath(operator);
  const [path, directory] = [`${root}/app`, `${root}/.history/app@instances`];
  /** The reports on the server, by the session that owns them. */
  const stored = async (): Promise<Map<bigint, unknown>> => {
    await operator.sync(root, { quorum: true });
    const znodes = await Promise.all(
      (await operator.children(directory)).map((name) => operator.get(`${directory}/${name}`)),
    );
    return new Map(
      znodes.map(({ stat, data }) => [stat.ephemeralOwner, JSON.parse(Buffer.from(data ?? []).toString())]),
    );
  };
  // A history needs transactions, which the native driver lacks.
  const history = operator.capabilities.has("transactions") ? 5 : undefined;
  await using writer = await ConfigWatcher.open(operator, path, { default: {}, history });
  const expectBoth = (expected: object): Promise<unknown> =>
    expect.poll(() => writer.instances()).toMatchObject(["a", "b"].map((id) => ({ id, ...expected })));

  await writer.set({ db: { port: 1 } });
  await using a = await ConfigWatcher.open(second, path, { schema, report: { id: "a" } });
  await using b = await ConfigWatcher.open(third, path, { schema, report: { id: "b" } });
  await expectBoth({ state: "applied", version: 0, issues: [] });

  const good = await writer.set({ db: { port: 2 } });
  await expectBoth({ state: "applied", version: 1, mzxid: good.mzxid });

  const bad = await writer.set({ db: { port: "secret" } });
  await expectBoth({ state: "rejected", version: 1, reason: "schema", issues: ["db.port"] });
  const report = { format: 1, version: 1, mzxid: String(good.mzxid), source: "server", seen: String(bad.mzxid) };
  const rejected = { reason: "schema", keys: ["db.port"] };
  expect(await stored()).toEqual(
    new Map([
      [second.session.id, { ...report, id: "a", rejected }],
      [third.session.id, { ...report, id: "b", rejected }],
    ]),
  );

  await (history === undefined ? writer.set(good.value) : writer.rollback(good.version));
  await expectBoth({ state: "applied", version: 3, issues: [] });
  expect([a.value, b.value]).toEqual([{ db: { port: 2 } }, { db: { port: 2 } }]);

  await a.close();
  await expect.poll(async () => [...(await stored()).keys()]).toEqual([third.session.id]);
  await b.close();
  // The server may have deleted the empty directory.
  await eventually(async () => ((await operator.exists(directory))?.numChildren ?? 0) === 0);
  expect(await writer.instances()).toEqual([]);
});
