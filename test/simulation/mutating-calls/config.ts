import { type ConfigVersion, ConfigWatcher, deleteConfig, restoreConfigVersion } from "@quorate/config";
import type { Client } from "@quorate/core";
import { path, privateAcl, type Row, readTree, rowsOf, type Step, valueIn } from "./row.ts";

type Settings = Record<string, unknown>;
type Config = ConfigWatcher<Settings>;
type Saved = { old: ConfigVersion<Settings>; latest: ConfigVersion<Settings> };

const setupWith = (history: number | undefined) => ({
  variant: history === undefined ? "without a history" : "with a history",
  make: async (client: Client) =>
    (await ConfigWatcher.open(client, path, { history, default: { on: false } })) as Config,
  before: async (a: Config, s: Saved) => (s.old = await a.set({ on: false })),
});
const turnOn: Step<Config, Saved> = async (a, s) => (s.latest = await a.set({ on: true }));
const remove: Step<Config> = (_, s) => s.clientA.delete(path);
const restrict: Step<Config> = (_, s) => s.clientA.setAcl(path, privateAcl);
const turnOff = (draft: Settings): void => void (draft["on"] = false);
const addKey = (draft: Settings): void => void (draft["n"] = 1);
const setOff = (b: Config) => b.set({ on: false }).then(valueIn);
const editOff = (b: Config) => b.edit(turnOff).then(valueIn);

export const configRows: readonly Row[] = [
  ...[undefined, 5].flatMap((history) =>
    rowsOf<Config, Saved>(setupWith(history), [
      { name: "ConfigWatcher.set() back to the old value", write: turnOn, call: setOff },
      {
        name: "ConfigWatcher.set() with the old version",
        write: turnOn,
        call: (b, s) => b.set({ on: false }, { version: s.old }).then(valueIn),
        rejects: "BAD_VERSION",
      },
      {
        name: "ConfigWatcher.set() with A's version",
        write: turnOn,
        call: (b, s) => b.set({ on: false }, { version: s.latest }).then(valueIn),
      },
      { name: "ConfigWatcher.set() after a delete", write: remove, call: setOff },
      { name: "ConfigWatcher.edit() back to the old value", write: turnOn, call: editOff },
      { name: "ConfigWatcher.edit() after a delete", write: remove, call: editOff },
      { name: "ConfigWatcher.edit() of another key", write: turnOn, call: (b) => b.edit(addKey).then(valueIn) },
      {
        name: "ConfigWatcher.edit() that throws on the old value",
        write: turnOn,
        call: (b) =>
          b
            .edit((draft) => {
              if (!draft["on"]) throw new Error("off");
              addKey(draft);
            })
            .then(valueIn),
      },
      {
        name: "ConfigWatcher.edit() after a repair",
        isWarmOnly: true,
        warm: (_, s) => s.clientA.set(path, "{"),
        write: turnOn,
        call: (b) => b.edit(addKey).then(valueIn),
      },
      { name: "ConfigWatcher.edit() after the first write", before: undefined, write: turnOn, call: editOff },
      { name: "deleteConfig() after a write", write: turnOn, call: (_, s) => deleteConfig(s.clientB, path) },
      {
        name: "deleteConfig() after the first write",
        before: undefined,
        write: turnOn,
        call: (_, s) => deleteConfig(s.clientB, path),
      },
      {
        name: "deleteConfig() with the old version",
        write: turnOn,
        call: (_, s) => deleteConfig(s.clientB, path, { version: s.old }),
        rejects: "BAD_VERSION",
      },
      {
        name: "deleteConfig() with A's version",
        write: turnOn,
        call: (_, s) => deleteConfig(s.clientB, path, { version: s.latest }),
      },
      {
        name: "deleteConfig() after a delete",
        write: (_, s) => deleteConfig(s.clientA, path),
        call: (_, s) => deleteConfig(s.clientB, path),
        rejects: "NO_NODE",
      },
    ]),
  ),
  ...rowsOf<Config, Saved>(setupWith(5), [
    {
      name: "ConfigWatcher.rollback() to the previous version",
      write: turnOn,
      call: (b, s) => b.rollback(s.old.version).then(valueIn),
    },
    {
      name: "ConfigWatcher.rollback() with the old version as its condition",
      write: turnOn,
      call: (b, s) => b.rollback(s.old.version, { version: s.old }).then(valueIn),
      rejects: "BAD_VERSION",
    },
    {
      name: "ConfigWatcher.rollback() to a version that A has just written",
      write: async (a, s) => {
        await turnOn(a, s);
        await a.set({ on: "bad" });
      },
      call: (b, s) => b.rollback(s.latest).then(valueIn),
    },
    {
      name: "ConfigWatcher.rollback() to an older version",
      before: async (a) => {
        await a.set({ on: 0 });
        await a.set({ on: 1 });
      },
      write: turnOn,
      call: (b) => b.rollback(0).then(valueIn),
    },
    // The new history entry copies the znode's ACL.
    {
      name: "ConfigWatcher.set() after a stricter ACL",
      write: restrict,
      call: (b) => b.set({ password: "new" }).then(valueIn),
    },
    {
      name: "ConfigWatcher.edit() after a stricter ACL",
      write: restrict,
      call: (b) => b.edit((draft) => void (draft["password"] = "new")).then(valueIn),
    },
  ]),
  ...rowsOf<Client, { copy: { path: string; data: Buffer }[] }>({ make: (client) => client }, [
    {
      name: "restoreConfigVersion() after a copy",
      before: async (a, s) => {
        const config = await ConfigWatcher.open(a, path, { history: 5, default: {} });
        for (const n of [0, 1, 2]) await config.set({ n });
        await config.close();
        s.copy = await readTree(a, "/t");
        await a.delete("/t", { recursive: true });
      },
      write: (a, s) => {
        const transaction = a.transaction();
        for (const znode of s.copy) transaction.create(znode.path, znode.data);
        return transaction.commit();
      },
      call: async (b) => {
        const isRestored = await restoreConfigVersion(b, path);
        await b.sync(path, { quorum: true });
        return [isRestored, (await b.exists(path))?.version];
      },
    },
  ]),
];
