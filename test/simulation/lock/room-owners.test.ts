import assert from "node:assert/strict";
import { createServer } from "node:http";
import { simulate, type World } from "@quorate/testing/simulation";
import { afterAll, test } from "vitest";
import { CompiledBlocks } from "../../docs/compile.ts";
import { codeBlock } from "../../docs/documents.ts";
import { RoomStorage } from "../../docs/room-storage.ts";
import { sleep } from "../../support/sleep.ts";
import { connected, quick } from "../support/connected.ts";
import { runs } from "../support/runs.ts";
import { calmMs, eventually, throughStorm } from "../support/storm.ts";

type Handler = (request: AsyncIterable<string>, response: { writeHead(status: number): { end(): void } }) => unknown;

// A simulated process must not use real sockets. So the sample becomes a function, whose parameters shadow its I/O.
const sample = codeBlock("docs/recipes/locks.md#one-owner-for-each-key");
const header = "export default async function ({ connect, createServer, fetch, process, console }) {\n";
const block = { ...sample, code: `${sample.code.replace(/^(import .*\n)+/, `$&${header}`)}}` };
const compiled = new CompiledBlocks([block]);
const { default: runSample } = (await import(compiled.fileOf(block))) as { default(io: object): Promise<void> };

afterAll(() => compiled[Symbol.dispose]());

const rooms = ["lobby", "kitchen"];

/** Runs the sample's servers, and sends edits to each of them, whether or not it is the owner. */
class Fleet {
  /** The edits that a server accepted while it was not the room's owner. */
  readonly violations: string[] = [];
  /** The time of each room's last accepted edit. */
  readonly editedAt = new Map<string, number>();
  /** The server that has loaded the room last, unless it has begun to save it. */
  readonly #owners = new Map<string, string>();
  readonly #storage = new RoomStorage();
  readonly #world: World;
  readonly #zookeeper: ReturnType<World["ensemble"]>;

  constructor(world: World) {
    this.#world = world;
    this.#zookeeper = world.ensemble(quick);
  }

  /** Runs one server. If `stopAtMs` is in the future, the server gets SIGTERM at that time. */
  run(server: string, stopAtMs = Number.NEGATIVE_INFINITY): Promise<void> {
    const once = (_signal: string, stop: () => void): void => {
      if (stopAtMs > this.#world.now) setTimeout(stop, stopAtMs - this.#world.now);
    };
    return runSample({
      connect: () => connected(this.#zookeeper),
      createServer: (handler: Handler) => this.#createServer(server, handler),
      fetch: (url: string, init: RequestInit) => this.#callStorage(server, new URL(url), init),
      process: { env: {}, once },
      console: { log() {}, error() {} },
    });
  }

  #createServer(server: string, handler: Handler): object {
    const http = createServer();
    const listen = (): object => {
      setTimeout(() => http.emit("listening"));
      setInterval(() => {
        for (const room of rooms) this.#edit(server, room, handler);
      }, 250);
      return http;
    };
    return Object.assign(http, { listen, address: () => ({ port: 3000 }) });
  }

  #edit(server: string, room: string, handler: Handler): void {
    const writeHead = (status: number): { end(): void } => {
      if (status === 204) {
        const { now } = this.#world;
        const owner = this.#owners.get(room);
        if (owner !== server) this.violations.push(`${server} edited ${room} at ${now} ms, but its owner was ${owner}`);
        this.editedAt.set(room, now);
      }
      return { end() {} };
    };
    const body = async function* (): AsyncGenerator<string> {
      yield "edit";
    };
    handler(Object.assign(body(), { url: `/${room}` }), { writeHead });
  }

  async #callStorage(server: string, url: URL, { method, body }: RequestInit): Promise<object> {
    const room = url.searchParams.get("name") ?? "";
    if (method === "PUT" && this.#owners.get(room) === server) this.#owners.delete(room);
    await sleep(600 * Math.random());
    const content = this.#storage.handle(method, url, typeof body === "string" ? body : "");
    if (method === "GET" && content !== undefined) this.#owners.set(room, server);
    return { ok: content !== undefined, text: async () => content };
  }
}

test("the manual's room server accepts an edit only as the room's one owner, under faults and in a deploy", () =>
  simulate(runs(3), async (world) => {
    const fleet = new Fleet(world);
    const old = ["a", "b"].map((name, index) =>
      world.process(name, () => fleet.run(name, calmMs * (0.7 + 0.2 * index))),
    );
    world.at(calmMs * 0.6, () => void world.process("c", () => fleet.run("c")));
    // Random faults rarely pause an owner for longer than its session.
    world.at(1_500, () => old[0]?.pause());
    world.at(6_000, () => old[0]?.resume());
    await throughStorm(world);
    await eventually(world, () => {
      for (const room of rooms) assert.ok((fleet.editedAt.get(room) ?? 0) > calmMs, `${room} has no owner`);
    });
    assert.deepEqual(fleet.violations, []);
  }));
