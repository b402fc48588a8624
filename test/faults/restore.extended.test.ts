import { execFile } from "node:child_process";
import { mkdtemp, readdir, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { connect } from "@quorate/core";
import { Mutex } from "@quorate/lock";
import { AtomicCounter } from "@quorate/sync";
import type { ZooKeeperEnsemble } from "@quorate/testing";
import { expect, onTestFinished, test } from "vitest";
import { PortReservation } from "../../packages/testing/src/ensemble/free-ports.ts";
import { codeBlock } from "../docs/documents.ts";
import { eventually } from "../support/eventually.ts";
import { faultFree, startEnsemble } from "../support/servers/ensembles.ts";
import { homeOfRelease } from "../support/servers/releases.ts";
import { enableAdminServer, homeWithAdminServer } from "./support/admin-server.ts";
import { restartAll } from "./support/restart-all.ts";
import { directoryOf } from "./support/server-view.ts";

const commandsAt = (anchor: string): string => codeBlock(`docs/operating/backups.md#${anchor}`, "sh").code;

/** Returns a function that runs commands with the manual's variables, set for one member. */
async function shellOf(ensemble: ZooKeeperEnsemble, id: number, variables: Readonly<Record<string, string>>) {
  const [data, log] = [await directoryOf(ensemble, id, "dataDir"), await directoryOf(ensemble, id, "dataLogDir")];
  const env = { ...process.env, ...variables, DATA_DIR: data, LOG_DIR: log };
  return (commands: string) => promisify(execFile)("sh", ["-euc", commands], { env });
}

/** Waits until a member counts no ephemeral znodes. A failure shows those that remain, with their sessions. */
async function untilNoEphemerals(ensemble: ZooKeeperEnsemble, id: number): Promise<void> {
  await using reader = await connect(ensemble.member(id).connectString);
  await eventually(async () => {
    // ZooKeeper 3.8.0 can leave a commit unapplied until its next request (ZOOKEEPER-4537). `mntr` is not a request.
    await reader.children("/");
    const count = /^zk_ephemerals_count\t(\d+)$/m.exec(await ensemble.fourLetter(id, "mntr"))?.[1];
    return expect(count, `member ${id}: ${await ensemble.fourLetter(id, "dump")}`).toBe("0");
  });
}

test("the manual's restore gives a quorum with the backup's data, and a revived lock is released when its session expires", async () => {
  const directory = await mkdtemp(join(tmpdir(), "quorate-backup-"));
  onTestFinished(() => rm(directory, { recursive: true }));
  await using ensemble = await startEnsemble({ ...faultFree, provider: "process" });
  const ids = ensemble.members.map(({ id }) => id);
  const shells = await Promise.all(ids.map((id) => shellOf(ensemble, id, { BACKUP: join(directory, "backup") })));
  const [source = expect.fail("no member")] = shells;

  await using before = await connect(ensemble.connectString);
  await before.create("/lock");
  await new AtomicCounter(before, "/ids").set(1);
  const lease = await new Mutex(before, "/lock").acquire();
  // A write needs only a majority, so this member may log it later.
  await eventually(() => source('grep -rq /lock/ "$LOG_DIR"'));
  await source(commandsAt("backing-up"));
  await lease.release();
  await new AtomicCounter(before, "/ids").set(2);

  // Steps 1 to 4.
  await before.close();
  await Promise.all(ids.map((id) => ensemble.stop(id)));
  for (const shell of shells) await shell(commandsAt("replacing-the-data"));
  await Promise.all(ids.map((id) => ensemble.start(id)));
  await ensemble.ready();

  // Step 5.
  for (const id of ids) await untilNoEphemerals(ensemble, id);

  // Step 6.
  await using operator = await connect(ensemble.connectString);
  const counter = new AtomicCounter(operator, "/ids");
  expect(await counter.get()).toBe(1n);
  // The contender was revived: its deletion has a later epoch, the upper half of a zxid, than its creation.
  const { stat } = await operator.get("/lock");
  expect(stat.pzxid >> 32n).toBeGreaterThan(lease.fencingToken >> 32n);
  await counter.set(2);

  // Step 7.
  await using after = await connect(ensemble.connectString);
  expect(await new Mutex(after, "/lock").run(() => new AtomicCounter(after, "/ids").get())).toBe(2n);
});

const release = homeOfRelease("3.9");

test.skipIf(release === undefined)(
  "the manual's restore through the AdminServer survives the restart of new servers, and fencing tokens keep growing",
  async () => {
    const directory = await mkdtemp(join(tmpdir(), "quorate-backup-"));
    onTestFinished(() => rm(directory, { recursive: true }));
    const zookeeperHome = await homeWithAdminServer(release as string, directory);
    const options = { ...faultFree, provider: "process", zookeeperHome } as const;
    const [login, snapshot] = ["root:secret", join(directory, "snapshot")];
    await using ports = new PortReservation();

    await using old = await startEnsemble({ ...options, nodes: 2 });
    const [source] = await enableAdminServer(old, ports);
    // One more election gives the backup a later epoch than the new servers have.
    await restartAll(old);
    await using before = await connect(old.member(1).connectString);
    await before.create("/orders");
    const lastToken = await new Mutex(before, "/lock").run((lease) => lease.fencingToken);
    await before.close();
    const response = await fetch(`${source}/commands/snapshot`, { headers: { Authorization: `digest ${login}` } });
    expect(response.status).toBe(200);
    await writeFile(snapshot, Buffer.from(await response.arrayBuffer()));
    await old.close();

    await using ensemble = await startEnsemble(options);
    const admins = await enableAdminServer(ensemble, ports);
    const snapshots: string[][] = [];
    for (const [index, { id }] of ensemble.members.entries()) {
      const variables = { ADMIN: admins[index] as string, LOGIN: login, SNAPSHOT: snapshot, no_proxy: "*" };
      const shell = await shellOf(ensemble, id, variables);
      const files = join(await directoryOf(ensemble, id, "dataDir"), "version-2");
      await shell(commandsAt("restoring-through-the-adminserver"));
      snapshots.push((await readdir(files)).filter((name) => name.startsWith("snapshot.")));
    }
    await restartAll(ensemble);

    for (const { connectString } of ensemble.members) {
      await using after = await connect(connectString);
      expect(await after.children("/")).toContain("orders");
      expect(await new Mutex(after, "/lock").run((lease) => lease.fencingToken)).toBeGreaterThan(lastToken);
    }
    // The check that the manual asks for before the restart.
    expect(snapshots).toEqual(ensemble.members.map(() => [snapshots[0]?.[0]]));
  },
);
