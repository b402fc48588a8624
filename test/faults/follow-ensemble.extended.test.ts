import { type Client, connect, digestAcl } from "@quorate/core";
import type { ZooKeeperEnsemble } from "@quorate/testing";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { watchersBelow } from "../support/client/watched-paths.ts";
import { eventually } from "../support/eventually.ts";
import { ask } from "../support/network/wire.ts";
import { startEnsemble } from "../support/servers/ensembles.ts";
import { ownPath } from "../support/servers/own-path.ts";
import { providersHere } from "../support/servers/providers.ts";

const superUser = { scheme: "digest", username: "super", password: "top-secret" } as const;
/** A client may wait up to this long before it reads a new configuration. */
const sessionTimeoutMs = 12_000;

/** A fixed random source, which decides whether and when the client moves to a new server. */
const chance = (float: number) => ({ float: () => float, uuid: () => crypto.randomUUID() });

// Clients can reach the members directly only if these are local processes.
describe.skipIf(!(await providersHere()).includes("process"))("followEnsemble", () => {
  let ensemble: ZooKeeperEnsemble;
  let admin: Client;
  /** The member that leaves and rejoins. */
  let guest: number;
  /** The connect string of the other members' proxies. */
  let stays: string;
  /** The guest's line in zoo.cfg, with its direct client address. */
  let spec: string;
  let guestAddress: string;

  beforeAll(async () => {
    ensemble = await startEnsemble({
      provider: "process",
      config: { reconfigEnabled: true },
      systemProperties: {
        "zookeeper.DigestAuthenticationProvider.superDigest": digestAcl(superUser.username, superUser.password).id.id,
      },
    });
    guest = (await ensemble.status()).find(({ mode }) => mode === "follower")?.id ?? expect.fail("no follower");
    stays = others()
      .map(({ connectString }) => connectString)
      .join(",");
    admin = await connect(stays, { auth: superUser });
    const port = /^clientPort=(\d+)$/m.exec(await ask(ensemble.member(guest).connectString, "conf"))?.[1];
    guestAddress = `127.0.0.1:${port}`;
    const { text } = await admin.ensembleConfig();
    spec = `${new RegExp(`^server\\.${guest}=[^;\\n]*`, "m").exec(text)?.[0]};${guestAddress}`;
  });

  afterAll(async () => {
    await admin?.close();
    await ensemble?.close();
  });

  const others = () => ensemble.members.filter(({ id }) => id !== guest);
  const liveConnections = (): number => others().reduce((sum, { proxy }) => sum + proxy.stats().liveConnections, 0);

  test("adds a joining server, rebalances to it without losing a response, and drops it when it leaves", async () => {
    await admin.reconfig({ leaving: [guest] });
    const path = await ownPath(admin);
    await using mover = await connect(stays, { followEnsemble: true, sessionTimeoutMs, random: chance(0) });
    await using stayer = await connect(stays, { followEnsemble: true, sessionTimeoutMs, random: chance(0.35) });
    await using stranger = await connect(stays);
    const before = [mover, stayer, stranger].map(({ session }) => session.id);
    await eventually(async () => {
      const watchers = await watchersBelow(stays.split(","), "/zookeeper/config");
      return watchers.get("/zookeeper/config")?.has(mover.session.id);
    });
    // After these round trips, the client has read the initial configuration, which does not trigger rebalancing.
    for (let i = 0; i < 5; i++) await mover.exists("/");
    expect(mover.servers).toEqual(stays.split(","));

    let isOver = false;
    const writing = (async () => {
      let count = 0;
      for (; !isOver; count++) await mover.set(path, `${count}`);
      return count;
    })();
    await eventually(() => expect(liveConnections()).toBe(4));
    await admin.reconfig({ joining: [spec] });
    await eventually(() => expect(mover.servers).toContain(guestAddress));
    await eventually(() => expect(stayer.servers).toContain(guestAddress));
    await eventually(() => expect(liveConnections()).toBe(3));
    isOver = true;
    expect(await writing).toBeGreaterThan(0);
    expect(stranger.servers).toEqual(stays.split(","));

    // Leave only the guest reachable.
    for (const { proxy } of others()) {
      proxy.mode = "refuse";
      proxy.cut();
    }
    expect(await stayer.exists(path)).toBeDefined();
    for (const { proxy } of others()) proxy.mode = "pass";
    await stranger.whenConnected();
    expect([mover, stayer, stranger].map(({ session }) => session.id)).toEqual(before);

    await admin.reconfig({ leaving: [guest] });
    await eventually(() => expect(mover.servers).toEqual(stays.split(",")));
    await eventually(() => expect(stayer.servers).toEqual(stays.split(",")));
    await eventually(() => expect(liveConnections()).toBe(4));
    expect(mover.session.id).toBe(before[0]);
  });
});
