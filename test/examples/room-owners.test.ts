import { once } from "node:events";
import { mkdir, writeFile } from "node:fs/promises";
import { createServer, type RequestListener } from "node:http";
import type { AddressInfo } from "node:net";
import { dirname, resolve } from "node:path";
import { text } from "node:stream/consumers";
import { pathToFileURL } from "node:url";
import { znodePath } from "@quorate/core";
import { Mutex } from "@quorate/lock";
import { expect, onTestFinished, test } from "vitest";
import { codeBlock } from "../docs/documents.ts";
import { RoomStorage } from "../docs/room-storage.ts";
import { eventually } from "../support/eventually.ts";
import { bundled } from "../support/process/bundled.ts";
import { skipWithout } from "../support/process/platform.ts";
import { RunningProcess } from "../support/process/running-process.ts";
import { sleep } from "../support/sleep.ts";
import { ownChroot } from "./support.ts";

const serverCode = codeBlock("docs/recipes/locks.md#one-owner-for-each-key").code;
const gatewayCode = codeBlock("docs/recipes/locks.md#one-owner-for-each-key 2").code;
const rooms = ["lobby", "ann@example.org", "b", "c", "d", "e"];

interface Instance {
  readonly running: RunningProcess;
  readonly url: string;
}

async function program(name: string, code: string): Promise<string> {
  const file = resolve(`node_modules/.cache/quorate-tests/${name}.ts`);
  await mkdir(dirname(file), { recursive: true });
  await writeFile(file, code);
  return bundled(pathToFileURL(file));
}

async function start(file: string, env: Record<string, string>): Promise<Instance> {
  const running = new RunningProcess(process.execPath, [file], { env: { PORT: "0", POD_IP: "127.0.0.1", ...env } });
  onTestFinished(() => running[Symbol.asyncDispose]());
  const port = /(?:port: |127\.0\.0\.1:)(\d+)\s/;
  await eventually(() => port.test(running.stdout));
  return { running, url: `http://127.0.0.1:${port.exec(running.stdout)?.[1]}` };
}

async function serve(listener: (...args: Parameters<RequestListener>) => unknown): Promise<string> {
  const server = createServer(listener).listen(0, "127.0.0.1");
  onTestFinished(() => server.close().closeAllConnections());
  await once(server, "listening");
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

async function post(url: string, body: string): Promise<number> {
  return (await fetch(url, { method: "POST", body })).status;
}

test("the manual's room servers and gateway lose no acknowledged edit in two rolling deploys", async () => {
  skipWithout("POSIX signals");
  const { servers, client } = await ownChroot();
  const storage = new RoomStorage();
  const storageUrl = await serve(async (request, response) => {
    const body = await text(request);
    // A slow save lets edits arrive while it is in flight.
    if (request.method === "PUT") await sleep(200);
    const content = storage.handle(request.method, new URL(request.url ?? "", "http://storage"), body);
    response.writeHead(content === undefined ? 409 : 200).end(content);
  });
  const serverFile = await program("room-server", serverCode.replace("https://example.org", storageUrl));
  const startServer = (): Promise<Instance> => start(serverFile, { QUORATE_CONNECT: servers });
  const fleet = await Promise.all([startServer(), startServer()]);
  let turn = 0;
  const loadBalancer = await serve((request, response) => {
    response.writeHead(307, { location: `${fleet[turn++ % fleet.length]?.url}${request.url}` }).end();
  });
  const gatewayFile = await program("room-gateway", gatewayCode);
  const gateway = await start(gatewayFile, { QUORATE_CONNECT: servers, ROOMS_URL: loadBalancer });

  const acknowledged = new Map(rooms.map((name) => [name, ""]));
  const statuses = new Set<number>();
  let isEditing = true;
  onTestFinished(() => {
    isEditing = false;
  });
  const editing = Promise.all(
    rooms.map(async (name) => {
      for (let number = 0; isEditing; number++) {
        const status = await post(`${gateway.url}/${name}`, `${number},`);
        statuses.add(status);
        if (status === 204) acknowledged.set(name, `${acknowledged.get(name)}${number},`);
        await sleep(20);
      }
    }),
  );
  const editEveryRoom = (): Promise<unknown> => {
    const before = new Map(acknowledged);
    return Promise.race([
      editing,
      eventually(() => rooms.every((name) => acknowledged.get(name) !== before.get(name))),
    ]);
  };
  const owners = async (): Promise<unknown[]> => {
    const holders = rooms.map((name) => new Mutex(client, znodePath`/rooms/${name}`).holder());
    return (await Promise.all(holders)).map((holder) => holder?.id);
  };

  const stopped: Instance[] = [];
  for (const slot of [0, 1, 0, 1]) {
    await editEveryRoom();
    const [old = expect.unreachable()] = fleet.splice(slot, 1, await startServer());
    stopped.push(old);
    old.running.kill("SIGTERM");
    // The draining server rejects a room without an owner, and must survive that.
    await eventually(async () => (await post(`${old.url}/unused-${turn++}`, "")) === 409);
    await eventually(async () => (await owners()).every((id) => fleet.some(({ url }) => url === id)));
  }
  await editEveryRoom();
  isEditing = false;
  await editing;

  for (const { running } of [...fleet, gateway]) running.kill("SIGTERM");
  for (const { running } of [...stopped, ...fleet, gateway]) {
    expect(await running.result).toMatchObject({ status: 0, stderr: "" });
  }
  expect(new Map(rooms.map((name) => [name, storage.contentOf(name)]))).toEqual(acknowledged);
  expect(statuses).toEqual(new Set([204, 409]));
});
