import { type Client, ClosedError, type ConnectOptions, digestAcl, Permission, wireDriver } from "@quorate/core";
import { describe, expect, test, vi } from "vitest";
import { eventually } from "../../../../test/support/eventually.ts";
import { zookeeperForTest } from "../../../../test/support/zookeeper.ts";
import { ConfigTree, ConfigWatcher, deleteConfig } from "../../src/index.ts";

const path = "/config/app";
const head = "/config/.history/app";
const guards = `${path}/.history`;
const withHistory = [path, head, `${head}/0000000001`].toSorted();

async function arrange(history?: number, clientOptions?: ConnectOptions) {
  const { server, open } = await zookeeperForTest({ listen: true });
  const [client, other] = await Promise.all([open(clientOptions), open()]);
  await other.create("/config/.history", null, { parents: true });
  const write = async (value: number, keep?: number) => {
    await using config = await ConfigWatcher.open(other, path, { default: 0, history: keep });
    return await config.set(value);
  };
  const below = async (parent: string): Promise<string[]> => {
    const children = (await other.children(parent)).map((name) => `${parent}/${name}`);
    return [...children, ...(await Promise.all(children.map(below))).flat()];
  };
  const stored = async () => (await below("/config")).filter((one) => one !== "/config/.history").toSorted();
  const recreate = async (keep?: number) => {
    await other.delete(path, { recursive: true }).catch(() => {});
    await other.delete(head, { recursive: true }).catch(() => {});
    await write(2, keep);
  };
  return { server, open, client, other, write, stored, recreate, version: await write(1, history) };
}

function driverWithout(capability: string) {
  const wire = wireDriver();
  return { ...wire, capabilities: new Set([...wire.capabilities].filter((name) => name !== capability)) };
}

/** The first transaction creates the guard, and the second one deletes. */
const [guardCommit, deleteCommit] = [1, 2];

/** Runs each step before the session's transaction with that number. Returns the number of transactions so far. */
function beforeCommits({ session }: Client, steps: Record<number, () => unknown>): () => number {
  const begin = session.transaction.bind(session);
  let count = 0;
  vi.spyOn(session, "transaction").mockImplementation(() => {
    const transaction = begin();
    const commit = transaction.commit.bind(transaction);
    transaction.commit = async (options) => {
      await steps[++count]?.();
      return await commit(options);
    };
    return transaction;
  });
  return () => count;
}

test.for([undefined, 3])("deleteConfig() deletes only the znode and its history (history: %s)", async (history) => {
  const { client, other, stored, version } = await arrange(history);
  await other.create(`${head}@instances`);
  await deleteConfig(client, path, { version: JSON.parse(JSON.stringify(version)) });
  expect(await stored()).toEqual([`${head}@instances`]);
  await expect(deleteConfig(client, path)).rejects.toMatchObject({ code: "NO_NODE", op: "deleteConfig", path });
});

test("deleteConfig() deletes a history whose znode is gone, but not with a version", async () => {
  const { client, other, stored, version } = await arrange(3);
  await other.delete(path);
  await expect(deleteConfig(client, path, { version })).rejects.toMatchObject({ code: "NO_NODE" });
  expect(await stored()).toHaveLength(2);
  await deleteConfig(client, path);
  expect(await stored()).toEqual([]);
});

test("deleteConfig() rejects the version of a znode that was recreated, and writes nothing", async () => {
  const { client, other, recreate, version } = await arrange();
  await recreate();
  await expect(deleteConfig(client, path, { version })).rejects.toMatchObject({ code: "BAD_VERSION" });
  expect(await other.exists(path)).toMatchObject({ version: 0, cversion: 0 });
});

test.for([`${path}/child`, `${guards}/child`, `${head}/0000000001/child`])(
  "deleteConfig() rejects with NOT_EMPTY and changes nothing if %s exists",
  async (child) => {
    const { client, other, stored } = await arrange(3);
    await other.create(child, null, { parents: true });
    const before = await stored();
    await expect(deleteConfig(client, path)).rejects.toMatchObject({ code: "NOT_EMPTY" });
    expect(await stored()).toEqual(before);
  },
);

test("deleteConfig() rejects the root, and an unknown option", async () => {
  const { client } = await arrange();
  await expect(deleteConfig(client, path, { versoin: 1 } as never)).rejects.toMatchObject({ code: "INVALID_ARGUMENT" });
  await expect(deleteConfig(client, "/")).rejects.toMatchObject({ code: "INVALID_ARGUMENT", op: "deleteConfig" });
});

describe("while another client writes", () => {
  test.for([
    [guardCommit, "an object"],
    [guardCommit, "a number"],
    [deleteCommit, "an object"],
    [deleteCommit, "a number"],
  ] as const)("deleteConfig() keeps a successor created before transaction %i if version is %s", async ([at, form]) => {
    const { client, stored, recreate, version } = await arrange();
    const logged = vi.spyOn(client.logger, "error");
    beforeCommits(client, { [at]: () => recreate() });
    const deleting = deleteConfig(client, path, { version: form === "a number" ? version.version : version });
    await expect(deleting).rejects.toMatchObject({ code: "BAD_VERSION" });
    expect(await stored()).toEqual([path]);
    expect(logged).not.toHaveBeenCalled();
  });

  test("deleteConfig() with a version rejects after a write just before its transaction", async () => {
    const { client, stored, write, version } = await arrange();
    beforeCommits(client, { [deleteCommit]: () => write(2) });
    await expect(deleteConfig(client, path, { version })).rejects.toMatchObject({ code: "BAD_VERSION" });
    expect(await stored()).toEqual([path]);
  });

  test.for(["write", "recreate"] as const)("deleteConfig() also deletes the history of a late %s", async (change) => {
    const { client, stored, write, recreate } = await arrange();
    beforeCommits(client, { [deleteCommit]: () => (change === "write" ? write(2, 3) : recreate(3)) });
    await deleteConfig(client, path);
    expect(await stored()).toEqual([]);
  });

  test("deleteConfig() also deletes a history that starts between its reads", async () => {
    const { client, stored, write } = await arrange();
    const { session } = client;
    const exists = session.exists.bind(session);
    let writing: Promise<unknown> | undefined;
    vi.spyOn(session, "exists").mockImplementation(async (at, options) => {
      if (at === path) await writing;
      const reading = exists(at, options);
      if (at === head) writing ??= reading.then(() => write(2, 3));
      return await reading;
    });
    await deleteConfig(client, path);
    expect(await stored()).toEqual([]);
  });

  test.for(["write", "recreate"] as const)(
    "deleteConfig() of a history alone also deletes the znode of a late %s",
    async (change) => {
      const { client, other, stored, write, recreate } = await arrange(3);
      await other.delete(path);
      beforeCommits(client, { [deleteCommit]: () => (change === "write" ? write(2, 3) : recreate(3)) });
      await deleteConfig(client, path);
      expect(await stored()).toEqual([]);
    },
  );

  test("deleteConfig() keeps a successor that has the guard of another call", async () => {
    const { client, other, recreate, version } = await arrange();
    let mayEnd = false;
    let second: Promise<void> | undefined;
    const commitsOfOther = beforeCommits(other, { [deleteCommit]: () => eventually(() => mayEnd) });
    beforeCommits(client, {
      [deleteCommit]: async () => {
        await recreate();
        second = deleteConfig(other, path);
        await eventually(() => commitsOfOther() === deleteCommit);
      },
    });
    const logged = vi.spyOn(client.logger, "error");
    await expect(deleteConfig(client, path, { version })).rejects.toMatchObject({ code: "BAD_VERSION" });
    expect(await other.children(guards)).toHaveLength(1);
    expect(logged).not.toHaveBeenCalled();
    mayEnd = true;
    await second;
  });

  test("deleteConfig() removes its guard from a history whose znode is created again with a child", async () => {
    const { client, other, stored } = await arrange(3);
    await other.delete(path);
    beforeCommits(client, { [guardCommit]: () => other.create(`${path}/child`, null, { parents: true }) });
    await expect(deleteConfig(client, path)).rejects.toMatchObject({ code: "NOT_EMPTY" });
    expect(await stored()).toEqual([...withHistory, `${path}/child`].toSorted());
  });

  test("deleteConfig() rejects with NO_NODE after a delete just before its guard", async () => {
    const { client, other } = await arrange();
    beforeCommits(client, { [guardCommit]: () => other.delete(path) });
    await expect(deleteConfig(client, path)).rejects.toMatchObject({ code: "NO_NODE", op: "deleteConfig" });
  });

  test.for([guards, head])("deleteConfig() keeps its guard and retries after a new child of %s", async (parent) => {
    const { client, other, stored } = await arrange(3);
    const commits = beforeCommits(client, { [deleteCommit]: () => other.create(`${parent}/deleting-other`) });
    await deleteConfig(client, path);
    expect([await stored(), commits()]).toEqual([[], 3]);
  });

  test("of eight concurrent deleteConfig() calls, one succeeds and the others reject with NO_NODE", async () => {
    const { open, stored, version } = await arrange(3);
    const clients = await Promise.all(Array.from({ length: 8 }, () => open()));
    const ends = clients.map((client) => deleteConfig(client, path, { version }).catch(({ code }) => String(code)));
    expect((await Promise.all(ends)).filter((code) => code !== undefined)).toEqual(Array(7).fill("NO_NODE"));
    expect(await stored()).toEqual([]);
  });
});

describe("after a failure", () => {
  const unknown = { code: "CONNECTION_LOSS", outcome: "unknown" };

  test.for([
    ["before", guards],
    ["after", guards],
    ["before", head],
  ] as const)("deleteConfig() succeeds if the connection breaks %s the write of %s", async ([when, at]) => {
    const { server, client, stored, version } = await arrange(3);
    server.failNext({ op: "multi", path: at, when });
    await deleteConfig(client, path, { version });
    expect(await stored()).toEqual([]);
  });

  test("deleteConfig() reports an unknown outcome after a lost response, and keeps a successor", async () => {
    const { server, client, other, stored, write } = await arrange(3);
    server.failNext({ op: "multi", path: head, when: "after" });
    const { session } = client;
    const sync = session.sync.bind(session);
    vi.spyOn(session, "sync").mockImplementation(async (...args) => {
      if ((await other.exists(path)) === undefined) await write(2, 3);
      await sync(...args);
    });
    await expect(deleteConfig(client, path)).rejects.toMatchObject(unknown);
    expect(await stored()).toEqual(withHistory);
  });

  test("deleteConfig() retries a lost request only once", async () => {
    const { server, client, stored } = await arrange(3);
    const lose = () => void server.failNext({ op: "multi", path: head, when: "before" });
    beforeCommits(client, { [deleteCommit]: lose, [deleteCommit + 1]: lose });
    await expect(deleteConfig(client, path)).rejects.toMatchObject(unknown);
    await eventually(async () => (await stored()).length === withHistory.length);
  });

  test.for([
    ["a write", { code: "BAD_VERSION" }],
    ["an expiry", unknown],
    ["an abort", { code: "ABORTED", outcome: "unknown" }],
  ] as const)("deleteConfig() deletes nothing if %s follows a lost request", async ([event, error]) => {
    const { server, client, other, stored, version } = await arrange(3);
    const controller = new AbortController();
    const { session } = client;
    const sync = session.sync.bind(session);
    const lose = () => {
      server.failNext({ op: "multi", path: head, when: "before" });
      vi.spyOn(session, "sync").mockImplementationOnce(async (...args) => {
        if (event === "a write") await other.set(path, "2");
        else if (event === "an expiry") server.expireSession(session.id);
        else controller.abort();
        await sync(...args);
      });
    };
    beforeCommits(client, { [deleteCommit]: lose });
    await expect(deleteConfig(client, path, { version, signal: controller.signal })).rejects.toMatchObject(error);
    await eventually(async () => (await stored()).length === withHistory.length);
  });

  test.for([
    [guardCommit, "not-applied"],
    [deleteCommit, "unknown"],
  ] as const)("deleteConfig() aborted at transaction %i rejects as %s, and leaves no guard", async ([at, outcome]) => {
    const { client, stored } = await arrange(3);
    const controller = new AbortController();
    beforeCommits(client, { [at]: () => Promise.resolve().then(() => controller.abort()) });
    const deleting = deleteConfig(client, path, { signal: controller.signal });
    await expect(deleting).rejects.toMatchObject({ code: "ABORTED", outcome });
    await eventually(async () => (await stored()).length === withHistory.length);
  });

  test("deleteConfig() removes its guard before it rejects with ABORTED", async () => {
    const { client } = await arrange();
    const controller = new AbortController();
    const remove = vi.spyOn(client, "delete");
    beforeCommits(client, { [deleteCommit]: () => controller.abort() });
    await expect(deleteConfig(client, path, { signal: controller.signal })).rejects.toMatchObject({ code: "ABORTED" });
    expect(remove).toHaveResolvedTimes(1);
  });

  test("deleteConfig() removes the guard's directory although that request is lost", async () => {
    const { server, client, stored, write, version } = await arrange();
    server.failNext({ op: "delete", path: guards, when: "before" });
    beforeCommits(client, { [deleteCommit]: () => write(2) });
    await expect(deleteConfig(client, path, { version })).rejects.toMatchObject({ code: "BAD_VERSION" });
    await eventually(async () => (await stored()).length === 1);
  });

  test("deleteConfig() rejects without waiting for a slow cleanup, and logs its failure", async () => {
    const { client, write, version } = await arrange();
    let failCleanup = (_error: Error): void => {};
    const logged = vi.spyOn(client.logger, "error");
    vi.spyOn(client, "delete").mockReturnValueOnce(new Promise((_, reject) => (failCleanup = reject)));
    beforeCommits(client, { [deleteCommit]: () => write(2) });
    await expect(deleteConfig(client, path, { version })).rejects.toMatchObject({ code: "BAD_VERSION" });
    failCleanup(new Error("denied"));
    await eventually(() => logged.mock.calls[0]?.[0] === `failed to delete ${guards}`);
  });

  test("deleteConfig() aborted after a conflict rejects as not-applied", async () => {
    const { client, write } = await arrange();
    const controller = new AbortController();
    const conflict = async () => {
      await write(2);
      vi.spyOn(client.session, "sync").mockImplementationOnce(async () => controller.abort());
    };
    beforeCommits(client, { [deleteCommit]: conflict });
    const deleting = deleteConfig(client, path, { signal: controller.signal });
    await expect(deleting).rejects.toMatchObject({ code: "ABORTED", outcome: "not-applied" });
  });

  test("deleteConfig() deletes the empty directory that a crashed call has left, also without containers", async () => {
    const { client, other, stored, write } = await arrange(3, { driver: driverWithout("containers") });
    await deleteConfig(client, path);
    await write(2, 3);
    await other.create(guards);
    await deleteConfig(client, path);
    expect(await stored()).toEqual([]);
  });

  test("deleteConfig() rejects as not-applied if a read loses its response", async () => {
    const { server, client } = await arrange(3, { retry: false });
    server.failNext({ op: "exists", path, when: "after" });
    await expect(deleteConfig(client, path)).rejects.toMatchObject({ code: "CONNECTION_LOSS", outcome: "not-applied" });
  });

  test("deleteConfig() rejects as not-applied if the client closes while the guard's create is in flight", async () => {
    const { client } = await arrange(3);
    beforeCommits(client, { [guardCommit]: () => Promise.reject(new ClosedError("closed", { outcome: "unknown" })) });
    await expect(deleteConfig(client, path)).rejects.toMatchObject({ code: "CLOSED", outcome: "not-applied" });
  });

  test("the server deletes the guard and its directory if the client closes during deleteConfig()", async () => {
    const { server, client, stored } = await arrange(3);
    const logged = vi.spyOn(client.logger, "error");
    beforeCommits(client, { [deleteCommit]: () => client.close() });
    await expect(deleteConfig(client, path)).rejects.toMatchObject({ code: "CLOSED", outcome: "not-applied" });
    server.reapContainers();
    expect(await stored()).toEqual(withHistory);
    expect(logged).not.toHaveBeenCalled();
  });

  test.for(["create", "delete"] as const)(
    "deleteConfig() without the %s permission on the znode names it, and creates nothing",
    async (name) => {
      const { client, other } = await arrange(3);
      const logged = vi.spyOn(client.logger, "error");
      await other.setAcl(path, [{ id: { scheme: "world", id: "anyone" }, perms: Permission.all & ~Permission[name] }]);
      const message = expect.stringContaining("needs the create and delete permissions");
      await expect(deleteConfig(client, path)).rejects.toMatchObject({ code: "NO_AUTH", path, message });
      expect(await other.exists(path)).toMatchObject({ cversion: 0 });
      expect(logged).not.toHaveBeenCalled();
    },
  );

  test("deleteConfig() rejects a history that exceeds a request, names the remedy, and deletes nothing", async () => {
    const { client, write, stored } = await arrange(50, { maxRequestBytes: 1_024 });
    for (let value = 2; value <= 30; value++) await write(value, 50);
    const before = await stored();
    const message = expect.stringContaining(`delete ${head} recursively first`);
    await expect(deleteConfig(client, path)).rejects.toMatchObject({ code: "TOO_LARGE", message });
    expect(await stored()).toEqual(before);
  });
});

test("a ConfigTree keeps the znode's value while deleteConfig() has a guard that the tree cannot read", async () => {
  const acl = [digestAcl("ops", "secret")];
  const { client, other } = await arrange(3, { acl, auth: [{ scheme: "digest", credential: "ops:secret" }] });
  const readTree = async () => {
    await using tree = await ConfigTree.open(other, "/config", { codec: "json" });
    expect([tree.value, tree.unreadable, tree.stale]).toEqual([{ app: 1 }, [], false]);
  };
  beforeCommits(client, { [deleteCommit]: readTree });
  await deleteConfig(client, path);
});

describe("with a driver that has no transactions", () => {
  const driver = driverWithout("transactions");
  const unsupported = { code: "UNSUPPORTED", op: "deleteConfig", message: expect.stringContaining("default driver") };

  test("deleteConfig() deletes a znode without a history, but rejects a version", async () => {
    const { client, stored, version } = await arrange(undefined, { driver });
    await expect(deleteConfig(client, path, { version })).rejects.toMatchObject(unsupported);
    await deleteConfig(client, path);
    expect(await stored()).toEqual([]);
  });

  test("deleteConfig() rejects a history, also one that starts just before the delete", async () => {
    const { client, write, stored } = await arrange(undefined, { driver });
    const remove = client.delete.bind(client);
    vi.spyOn(client, "delete").mockImplementationOnce((...args) => write(2, 1).then(() => remove(...args)));
    await expect(deleteConfig(client, path)).rejects.toMatchObject(unsupported);
    expect(await stored()).toEqual(expect.arrayContaining([path, head]));
  });
});
