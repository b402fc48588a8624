import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, test } from "vitest";
import type { Binding, Handle, InitConfig } from "../../src/binding/binding.ts";
import { CClient } from "../../src/connection/c-client.ts";

/**
 * A fake binding that records its arguments and its `close` calls. `test/native/faults.test.ts` covers the real
 * binding's bugs.
 */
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

function started(): { readonly client: CClient; readonly handle: Recorder; readonly eventLog: string[] } {
  const eventLog: string[] = [];
  const client = new CClient(Recorder as unknown as Binding, {
    connected: () => eventLog.push("connected"),
    responded: () => eventLog.push("responded"),
    lost: ({ message }) => eventLog.push(message),
  });
  client.start({ port: 4711, token: Buffer.alloc(16, 0xab) }, 6000);
  return { client, handle: Recorder.last, eventLog };
}

test("CClient.start() passes an IP address and a read limit that no response reaches", () => {
  const { handle } = started();
  expect(handle.given).toMatchObject({ connect: "127.0.0.1:4711", response_counter_limit: 1_000_000 });
});

test("dispose() defers the blocking close() until the turn after the connection is gone", async () => {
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

test("dispose() from the lost callback closes the C client on a later turn", async () => {
  const eventLog: string[] = [];
  const client = new CClient(Recorder as unknown as Binding, {
    connected: () => {},
    responded: () => {},
    lost: ({ message }) => {
      eventLog.push(message);
      client.dispose();
    },
  });
  client.start({ port: 4711, token: Buffer.alloc(16, 0xab) }, 6000);
  const handle = Recorder.last;
  handle.emit("connecting", handle, undefined);
  expect(handle.closes).toBe(0);
  await nextTurn();
  expect(handle.closes).toBe(1);
  expect(eventLog).toEqual(["the C client dropped its connection"]);
});

test("a C client that closed itself is reported as lost and not closed again", async () => {
  const { client, handle, eventLog } = started();
  handle.emit("close", handle, -112);
  handle.state = -112;
  client.dispose();
  await nextTurn();
  expect(handle.closes).toBe(0);
  expect(eventLog).toEqual(["the C client closed itself with code -112"]);
});

test("all requests share one callback, because the binding never frees watch callbacks", () => {
  const { client, handle } = started();
  for (const watch of [true, false, true]) client.submit({ op: "exists", path: "/a", watch });
  expect(handle.asked.map(([path, watch]) => [path, watch])).toEqual([true, false, true].map((watch) => ["/a", watch]));
  expect(new Set(handle.asked.map(([, , done]) => done)).size).toBe(1);
});

test("CClient counts pending requests and reports responses until dispose()", () => {
  const { client, handle, eventLog } = started();
  for (let count = 0; count < 3; count++) client.submit({ op: "exists", path: "/a", watch: false });
  expect(client.pendingCount).toBe(3);
  const [first, second] = handle.asked.map((given) => given.at(-1) as () => void);
  first?.();
  expect([client.pendingCount, eventLog]).toEqual([2, ["responded"]]);
  client.dispose();
  second?.();
  expect([client.pendingCount, eventLog]).toEqual([1, ["responded"]]);
});

test("a request that the C client rejects does not count as pending", () => {
  const { client, handle } = started();
  handle.a_exists = () => -8;
  expect([client.submit({ op: "exists", path: "a", watch: false }), client.pendingCount]).toEqual([-8, 0]);
});

test("CClient ignores the binding's watch events", () => {
  const { handle, eventLog } = started();
  for (const event of ["created", "deleted", "changed", "child", "notwatching"]) handle.emit(event, handle, "/a");
  expect(eventLog).toEqual([]);
});
