import { ConfigTree, ConfigWatcher } from "@quorate/config";
import { SharedValue } from "@quorate/sync";
import { expect, test } from "vitest";
import { eventually } from "../support/eventually.ts";
import { ownPath } from "../support/servers/own-path.ts";
import { startCurator } from "./support/java.ts";
import { usePair } from "./support/pair.ts";
import { describePeer } from "./support/servers.ts";

interface Settings {
  poolSize: number;
}

describePeer("Apache Curator", (server) => {
  const curator = usePair(server, startCurator);

  test.each([
    ["without history", undefined],
    ["with history", 5],
  ])("a compressed configuration is read, followed, and stays compressed: %s", async (_, history) => {
    const { a } = curator;
    const path = `${await ownPath(server.client)}/settings`;
    await a.call("compressed.create", path, '{"poolSize":4}');
    await using config = await ConfigWatcher.open(server.client, path, { history });
    expect(config.value).toEqual({ poolSize: 4 });
    await a.call("compressed.set", path, '{"poolSize":5}');
    await eventually(() => expect(config.value).toEqual({ poolSize: 5 }));
    await config.edit((draft) => {
      (draft as Settings).poolSize++;
    });
    await a.call("sync", path);
    expect(JSON.parse((await a.call("compressed.get", path)) as string)).toEqual({ poolSize: 6 });
    await config.set({ poolSize: 7 });
    await a.call("sync", path);
    expect(JSON.parse((await a.call("compressed.get", path)) as string)).toEqual({ poolSize: 7 });
    expect(config.value).toEqual({ poolSize: 7 });
  });

  test("so are a tree of them and a shared value", async () => {
    const { a } = curator;
    const path = await ownPath(server.client);
    await a.call("compressed.create", `${path}/tree/pool/size`, "4");
    await a.call("compressed.create", `${path}/value`, '{"a":1}');
    await using tree = await ConfigTree.open(server.client, [`${path}/tree`]);
    expect(tree.value).toEqual({ pool: { size: 4 } });
    const value = new SharedValue<{ a: number }>(server.client, `${path}/value`);
    const before = await value.get();
    expect(before.value).toEqual({ a: 1 });
    expect((await value.edit(() => {})).after.version).toBe(before.version);
    await value.edit((draft) => {
      draft.a = 2;
    });
    await a.call("sync", path);
    expect(await a.call("compressed.get", `${path}/value`)).toBe('{"a":2}');
  });
});
