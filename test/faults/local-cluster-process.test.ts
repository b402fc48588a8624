import { mkdir, mkdtemp, readFile, rm, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { LocalCluster } from "@quorate/testing";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { isFree } from "../../packages/testing/src/ensemble/free-ports.ts";
import { eventually } from "../support/eventually.ts";
import { providersHere } from "../support/providers.ts";

describe.runIf((await providersHere()).includes("process"))("a local cluster of processes", () => {
  const options = { nodes: 1, provider: "process", firstPort: 31_600 } as const;
  let root: string;
  let directory: string;

  beforeEach(async () => {
    root = await mkdtemp(join(tmpdir(), "quorate-local-cluster-"));
    directory = join(root, "cluster");
    await mkdir(directory);
  });

  afterEach(async () => {
    await LocalCluster.remove(directory);
    await rm(root, { recursive: true });
  });

  test("remove() stops a member that was started through another symbolic link", async () => {
    for (const link of ["first", "second"]) await symlink(directory, join(root, link), "junction");
    const cluster = await LocalCluster.create(join(root, "first"), options);
    await cluster.start(1);
    await cluster.ready();
    expect(await (await LocalCluster.open(join(root, "second")))?.leader()).toBe(1);
    await LocalCluster.remove(join(root, "second"));
    expect(await isFree(Number(cluster.connectString.split(":")[1]))).toBe(true);
  });

  test("concurrent calls of start() start one server", async () => {
    const cluster = await LocalCluster.create(directory, options);
    await Promise.all([cluster.start(1), cluster.start(1)]);
    await cluster.ready();
    expect((await readFile(join(directory, "1", "log"), "utf8")).match(/Starting server/g)).toHaveLength(1);
  });

  test("ready() rejects with the output of the only member if it has already exited", async () => {
    const cluster = await LocalCluster.create(directory, options);
    await writeFile(join(directory, "1", "conf", "zoo.cfg"), "tickTime=soon\n");
    await cluster.start(1);
    await eventually(async () => expect(await cluster.status()).toMatchObject([{ mode: "stopped" }]));
    await expect(cluster.ready({ timeoutMs: 1000 })).rejects.toThrow(/member 1 has exited: .*NumberFormatException/);
  });
});
