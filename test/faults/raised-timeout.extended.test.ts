import { appendFile } from "node:fs/promises";
import { join } from "node:path";
import { connect } from "@quorate/core";
import { Mutex } from "@quorate/lock";
import type { ZooKeeperEnsemble } from "@quorate/testing";
import { expect, test } from "vitest";
import { eventually } from "../support/eventually.ts";
import { queued } from "../support/recipes/lock-queue.ts";
import { faultFree, startEnsemble } from "../support/servers/ensembles.ts";
import { homeOfRelease } from "../support/servers/releases.ts";
import { idOf, membersServing } from "./support/server-view.ts";

const zookeeperHome = homeOfRelease("3.9");
const firstMs = 15_000;
const raisedMs = 120_000;

/** Restarts a member with further lines in its zoo.cfg, which override earlier ones. */
async function restartWith(ensemble: ZooKeeperEnsemble, id: number, lines: readonly string[]): Promise<void> {
  const home = /^dataDir=(.*)\/data\w*\/version-2$/m.exec(await ensemble.fourLetter(id, "conf"))?.[1];
  await appendFile(join(home ?? expect.fail("conf names no dataDir"), "conf/zoo.cfg"), `${lines.join("\n")}\n`);
  await ensemble.restart(id);
  await ensemble.ready();
}

test.skipIf(zookeeperHome === undefined).for([
  { setting: "maxSessionTimeout", lines: [], grantedMs: firstMs },
  { setting: "minSessionTimeout", lines: [`minSessionTimeout=${raisedMs}`], grantedMs: raisedMs },
])(
  "a holder stops before the next one starts if $setting is raised, and a new leader returns to the first timeout",
  async ({ lines, grantedMs }) => {
    const config = { maxSessionTimeout: firstMs };
    await using ensemble = await startEnsemble({ ...faultFree, provider: "process", zookeeperHome, config });
    const leader = ensemble.member(await idOf(ensemble, "leader"));
    const [own = leader, other = leader] = ensemble.members.filter(({ id }) => id !== leader.id);
    await using holder = await connect(leader.connectString, { sessionTimeoutMs: raisedMs });
    const lease = await new Mutex(holder, "/lock").acquire();
    expect(holder.session.negotiatedTimeoutMs).toBe(firstMs);

    for (const { id } of [own, other]) await restartWith(ensemble, id, [`maxSessionTimeout=${raisedMs}`, ...lines]);
    holder.setServers(own.connectString);
    await eventually(async () => (await membersServing(ensemble, holder.session.id)).join() === String(own.id));
    await holder.exists("/");
    const { negotiatedTimeoutMs } = holder.session;
    await using waiter = await connect(other.connectString, { sessionTimeoutMs: raisedMs });
    expect(waiter.session.negotiatedTimeoutMs).toBe(raisedMs);
    const next = await queued(waiter, "/lock", () => new Mutex(waiter, "/lock").acquire());

    lease.assertHeld();
    own.proxy.mode = "refuse";
    own.proxy.cut();
    await ensemble.kill(leader.id);
    await next.lease;
    expect(lease.signal.aborted).toBe(true);
    expect(negotiatedTimeoutMs).toBe(grantedMs);
  },
);
