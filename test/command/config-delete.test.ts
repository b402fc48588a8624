import { type Client, digestAcl } from "@quorate/core";
import { expect, test } from "vitest";
import { zookeeperForFile } from "../support/zookeeper.ts";
import { called, calledJson, QuorateProcess } from "./support/quorate.ts";

let client: Client;
let options: { readonly connect: string };

zookeeperForFile(async ({ server, open }) => {
  client = await open();
  options = { connect: server.connectString };
});

const write = (path: string): Promise<unknown> => calledJson(["config", "set", path, '{"password":"a"}'], options);

/** Whether the znode and its history exist. */
async function stored(path: string): Promise<boolean[]> {
  const stats = await Promise.all([client.exists(path), client.exists(`/.history${path}`)]);
  return stats.map((stat) => stat !== undefined);
}

test("config delete --yes deletes the znode and its history, unless --version differs", async () => {
  await write("/yes");
  expect(await called(["config", "delete", "/yes", "--version", "1", "--yes"], options)).toMatchObject({ status: 4 });
  expect(await stored("/yes")).toEqual([true, true]);
  const result = await calledJson(["config", "delete", "/yes", "--version", "0", "--yes"], options);
  expect(result).toEqual({ path: "/yes", deleted: true });
  expect(await stored("/yes")).toEqual([false, false]);
});

test("config delete fails before its question if it cannot delete the path", async () => {
  await write("/early");
  await client.create("/ephemeral", "1", { mode: "ephemeral" });
  await calledJson(["queue", "put", "/queue", "1"], options);
  const statusOf = async (...args: string[]) => (await called(["config", "delete", ...args], options)).status;
  const root = await called(["config", "delete", "/"], options);
  expect(root).toMatchObject({ status: 2, stderr: "quorate: the root cannot be deleted\n" });
  expect(await statusOf("/missing")).toBe(3);
  expect(await statusOf("/early", "--version", "1")).toBe(4);
  expect(await statusOf("/ephemeral")).toBe(4);
  expect(await statusOf("/queue")).toBe(4);
  await client.delete("/early");
  expect(await statusOf("/early", "--version", "0")).toBe(3);
  await client.delete("/ephemeral");
});

test("config delete asks, and deletes only after a yes", async () => {
  await write("/asked");
  const declined = await called(["config", "delete", "/asked"], { ...options, input: "n\n" });
  expect(declined).toMatchObject({ status: 1, stderr: expect.stringContaining("/asked (version 0) and its history?") });
  expect(await stored("/asked")).toEqual([true, true]);
  expect(await called(["config", "delete", "/asked"], { ...options, input: "y\n" })).toMatchObject({ status: 0 });
  expect(await stored("/asked")).toEqual([false, false]);
});

test.for(["existed", "was-gone"])("config delete keeps a znode created during its question (%s)", async (name) => {
  const path = `/${name}`;
  await write(path);
  if (name === "was-gone") await client.delete(path);
  await using deleting = new QuorateProcess(["config", "delete", path], { ...options, isTypedTo: true });
  await deleting.waitForOutput("Permanently delete");
  if (name === "existed") await client.delete(path);
  await client.create(path, "2");
  deleting.type("y\n");
  expect(await deleting.result).toMatchObject({ status: 4 });
  expect(await stored(path)).toEqual([true, true]);
});

test("delete warns of a history that it leaves behind, and names the command that deletes it", async () => {
  await write("/plain");
  const { status, stderr } = await called(["delete", "/plain", "--recursive"], options);
  expect([status, stderr]).toEqual([
    0,
    expect.stringMatching(/\/\.history\/plain.*run: quorate config delete \/plain\n/),
  ]);
  expect(await called(["config", "delete", "/plain"], { ...options, input: "y\n" })).toMatchObject({ status: 0 });
  expect(await stored("/plain")).toEqual([false, false]);
  await client.create("/plain");
  expect(await called(["delete", "/plain"], options)).toMatchObject({ status: 0, stderr: "" });
});

test("config delete does not claim to delete a history if there is none at the default path", async () => {
  await client.create("/single", "1");
  const result = await called(["config", "delete", "/single"], { ...options, input: "y\n" });
  expect(result).toMatchObject({ status: 0, stdout: "deleted /single\n" });
  expect(result.stderr).toContain("Permanently delete /single (version 0)?");
});

test("delete also warns of a history that it may not read", async () => {
  await write("/hidden");
  await client.setAcl("/.history/hidden", [digestAcl("admin", "secret")]);
  expect((await called(["delete", "/hidden"], options)).stderr).toContain("run: quorate config delete /hidden");
});
