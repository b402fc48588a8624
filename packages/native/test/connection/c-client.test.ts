import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, test } from "vitest";
import type { Binding, Handle, InitConfig } from "../../src/binding/binding.ts";
import { CClient } from "../../src/connection/c-client.ts";

/** The binding's place: what a C client is given, and when it is closed. The faults themselves are in `test/native/faults.test.ts`. */
class Recorder {
  static last: Recorder;
  state = 3;
  closes = 0;
  given: InitConfig | undefined;
  readonly asked: (readonly unknown[])[] = [];
  emit: Handle["emit"] = () => {};

  constructor() {
    Recorder.last = this;
  }

  init(config: InitConfig): void {
    this.given = config;
  }

  close(): void {
    this.closes++;
  }

  a_exists(...given: readonly unknown[]): number {
    this.asked.push(given);
    return 0;
  }
}

function started(): { readonly client: CClient; readonly handle: Recorder; readonly told: string[] } {
  const told: string[] = [];
  const client = new CClient(Recorder as unknown as Binding, {
    connected: () => told.push("connected"),
    responded: () => told.push("answered"),
    lost: ({ message }) => told.push(message),
  });
  client.start({ port: 4711, token: Buffer.alloc(16, 0xab) }, 6000);
  return { client, handle: Recorder.last, told };
}

test("it is given a number for an address, and a limit of reads that no answer reaches", () => {
  const { handle } = started();
  expect(handle.given).toMatchObject({ connect: "127.0.0.1:4711", response_counter_limit: 1_000_000 });
});

test("while connected it is not closed, which would block: but once its connection is gone, and in another turn", async () => {
  const { client, handle } = started();
  client.dispose();
  await nextTurn();
  expect(handle.closes).toBe(0);
  handle.emit("connecting", handle, undefined);
  expect(handle.closes).toBe(0);
  await nextTurn();
  expect(handle.closes).toBe(1);
  client.dispose();
  await nextTurn();
  expect(handle.closes).toBe(1);
});

test("disposed by who is told that it lost its connection, it is closed in another turn", async () => {
  const told: string[] = [];
  const client = new CClient(Recorder as unknown as Binding, {
    connected: () => {},
    responded: () => {},
    lost: ({ message }) => {
      told.push(message);
      client.dispose();
    },
  });
  client.start({ port: 4711, token: Buffer.alloc(16, 0xab) }, 6000);
  const handle = Recorder.last;
  handle.emit("connecting", handle, undefined);
  expect(handle.closes).toBe(0);
  await nextTurn();
  expect(handle.closes).toBe(1);
  expect(told).toEqual(["the C client dropped its connection"]);
});

test("one that closed itself is told of, and never closed again", async () => {
  const { client, handle, told } = started();
  handle.emit("close", handle, -112);
  handle.state = -112;
  client.dispose();
  await nextTurn();
  expect(handle.closes).toBe(0);
  expect(told).toEqual(["the C client closed itself with code -112"]);
});

test("one function serves every request, watched or not: the binding keeps those of watches for ever", () => {
  const { client, handle } = started();
  for (const watch of [true, false, true]) client.submit({ op: "exists", path: "/a", watch });
  expect(handle.asked.map(([path, watch]) => [path, watch])).toEqual([true, false, true].map((watch) => ["/a", watch]));
  expect(new Set(handle.asked.map(([, , done]) => done)).size).toBe(1);
});

test("it owes what it has taken, and its answers are told, until it is let go of", () => {
  const { client, handle, told } = started();
  for (let count = 0; count < 3; count++) client.submit({ op: "exists", path: "/a", watch: false });
  expect(client.pendingCount).toBe(3);
  const [first, second] = handle.asked.map((given) => given.at(-1) as () => void);
  first?.();
  expect([client.pendingCount, told]).toEqual([2, ["answered"]]);
  client.dispose();
  second?.();
  expect([client.pendingCount, told]).toEqual([1, ["answered"]]);
});

test("what it refuses it does not owe", () => {
  const { client, handle } = started();
  handle.a_exists = () => -8;
  expect([client.submit({ op: "exists", path: "a", watch: false }), client.pendingCount]).toEqual([-8, 0]);
});

test("what it tells of watches is not passed on: it tells of disconnects too, and from within", () => {
  const { handle, told } = started();
  for (const event of ["created", "deleted", "changed", "child", "notwatching"]) handle.emit(event, handle, "/a");
  expect(told).toEqual([]);
});
