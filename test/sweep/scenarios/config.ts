import {
  ConfigCollection,
  type ConfigInstance,
  ConfigTree,
  ConfigWatcher,
  deleteConfig,
  instanceReader,
  restoreConfigVersion,
} from "@quorate/config";
import { expect } from "vitest";
import type { Scenario } from "../support/scenario.ts";
import { textAt } from "../support/steps.ts";

export const configScenarios: readonly Scenario[] = [
  {
    name: "ConfigWatcher that watches",
    start:
      ({ client, other, opens, watches, until }) =>
      async (round) => {
        const path = `/config-${round}`;
        await other.create(path, "1");
        const config = await opens((call) => ConfigWatcher.open(client, path, call));
        const versions = watches((call) => config.watch(call));
        const shows = (value: number): boolean =>
          config.unreadable.length > 0 || (config.value === value && versions.at(-1)?.value === value && !config.stale);
        await until(() => shows(1));
        await other.set(path, "2");
        await until(() => shows(2));
      },
  },
  {
    name: "ConfigWatcher that writes with a history",
    samplesLateWrites: true,
    // These servers have only one-shot watches, so an open watcher can be denied its next one, and then closes.
    allows: (effect, { keepsWatches }) => (effect === "denial" && keepsWatches === true ? "CLOSED" : undefined),
    hasAcl: true,
    start:
      ({ client, other, acl, opens, reads, writes }) =>
      async (round) => {
        const path = "/deep/config";
        const options = { codec: "text", default: "", history: 5, acl } as const;
        const config = await opens((call) => ConfigWatcher.open(client, path, { ...options, ...call }));
        const stores = (text: string) => async () => (await textAt(other, path)) === text;
        const first = await writes((call) => config.set(`${round}`, call), stores(`${round}`));
        await writes(
          (call) => config.edit((text) => `${text}+`, call),
          async () => ((await textAt(other, path)) ?? "").length - 1,
        );
        await reads(
          (call) => config.history(call),
          (versions) => expect(versions.map(({ value }) => value)).toContain(`${round}+`),
        );
        await writes((call) => config.rollback(first, call), stores(`${round}`));
        expect(await writes((call) => restoreConfigVersion(client, path, call))).toBe(true);
      },
  },
  {
    name: "deleteConfig",
    start:
      ({ client, other, writes }) =>
      async (round) => {
        const [path, head] = [`/deleted-${round}`, `/.history/deleted-${round}`];
        await using config = await ConfigWatcher.open(other, path, { default: 0, history: 5 });
        const version = await config.set(1);
        await writes(
          (call) => deleteConfig(client, path, { version, ...call }),
          async () => {
            const isDeleted = (await other.exists(path)) === undefined;
            expect((await other.exists(head)) === undefined).toBe(isDeleted);
            return isDeleted;
          },
        );
      },
  },
  {
    name: "ConfigWatcher that reports",
    start:
      ({ client, other, opens, reads, until }) =>
      async (round) => {
        const path = `/reported-${round}`;
        await other.create(path, "1");
        const config = await opens((call) => ConfigWatcher.open(client, path, { report: { id: "a" }, ...call }));
        // The report of an abandoned session is listed too, until that session expires.
        const shows = (instances: readonly ConfigInstance[], wanted: number): boolean =>
          config.unreadable.length > 0 ||
          instances.some(
            ({ state, version, source }) => source === "unknown" || (state === "applied" && version === wanted),
          );
        await until(async () => shows((await instanceReader(other, path)({})).instances, 0));
        await other.set(path, "2");
        await until(async () => shows((await instanceReader(other, path)({})).instances, 1));
        await reads(
          (call) => config.instances(call),
          (instances) => expect(instances.filter(({ id, source }) => id !== "a" && source !== "unknown")).toEqual([]),
        );
      },
  },
  {
    name: "ConfigTree",
    start:
      ({ client, other, opens, watches, until }) =>
      async (round) => {
        const path = `/tree-${round}`;
        await other.create(`${path}/a`, "1", { parents: true });
        const tree = await opens((call) => ConfigTree.open(client, path, { codec: "json", ...call }));
        const versions = watches((call) => tree.watch(call));
        const shows = (json: string): boolean =>
          tree.unreadable.length > 0 || (JSON.stringify(versions.at(-1)?.value) === json && !tree.stale);
        await until(() => shows('{"a":1}'));
        await other.transaction().delete(`${path}/a`).create(`${path}/b`, "2").commit();
        await until(() => shows('{"b":2}'));
      },
  },
  {
    name: "ConfigCollection",
    start:
      ({ client, other, opens, reads, until }) =>
      async (round) => {
        const path = `/collection-${round}`;
        await other.create(`${path}/a`, "1", { parents: true });
        const collection = await opens((call) => ConfigCollection.open(client, path, call));
        const shows = (json: string): boolean =>
          collection.unreadable.length > 0 || JSON.stringify([...collection]) === json;
        await until(() => shows('[["a",1]]'));
        await other.transaction().delete(`${path}/a`).create(`${path}/b`, "2").commit();
        await reads(
          (call) => collection.sync(call),
          () => expect(shows('[["b",2]]')).toBe(true),
        );
      },
  },
];
