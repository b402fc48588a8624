import { once } from "node:events";
import { type AddressInfo, createConnection, createServer, type Socket } from "node:net";
import { pipeline } from "node:stream";
import { connect, wireDriver } from "@quorate/core";
import { Mutex } from "@quorate/lock";
import { EmbeddedServer } from "@quorate/testing";
import { expect, onTestFinished, test, vi } from "vitest";
import { eventually } from "../../support/eventually.ts";
import { makeCertificates } from "../../support/security/certificates.ts";

/** Relays one client. After `resume()`, the client finds all bytes since `pause()` in its socket. */
async function pausableRelay(port: number) {
  let client: Socket | undefined;
  let upstream: Socket | undefined;
  const relay = createServer((socket) => {
    client = socket;
    upstream = createConnection(port, "127.0.0.1");
    pipeline(socket, upstream, socket, () => {});
  });
  await once(relay.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void relay.close());
  return {
    connectString: `127.0.0.1:${(relay.address() as AddressInfo).port}`,
    pause: () => client?.cork(),
    resume: () => client?.uncork(),
    /** Resumes with the bytes so far, followed by the end of the connection. */
    hangUp(): void {
      client?.uncork();
      client?.destroy();
    },
    dropFurtherBytes: () => upstream?.unpipe(client),
    /** Runs `change`, and waits until its event is buffered. */
    async buffer(change: () => Promise<unknown>): Promise<void> {
      const before = client?.writableLength;
      await change();
      await eventually(() => client?.writableLength !== before);
    },
  };
}

test.for([1, 2].flatMap((ahead) => ["open", "closed"].map((connection) => ({ ahead, connection }))))(
  "over TLS, a waiter after $ahead contenders enqueues again if its znode was deleted during a pause that leaves its connection $connection",
  async ({ ahead, connection }) => {
    const { ca, server: tls } = await makeCertificates();
    await using server = await EmbeddedServer.start({ tls });
    const relay = await pausableRelay(server.port);
    await using other = await connect(server.connectString, { tls: { ca } });
    await using waiter = await connect(relay.connectString, { tls: { ca }, sessionTimeoutMs: 40_000 });
    const waitForContenders = async (count: number): Promise<void> => {
      await eventually(async () => (await waiter.children("/lock")).length === count);
      await waiter.sync("/lock");
    };
    const mutex = new Mutex(other, "/lock");
    let holder = await mutex.acquire();
    const second = ahead === 2 ? mutex.acquire() : undefined;
    await waitForContenders(ahead);
    const callback = vi.fn<() => void>();
    const running = new Mutex(waiter, "/lock").run(callback);
    running.catch(() => {});
    await waitForContenders(ahead + 1);
    if (second !== undefined) {
      await holder.release();
      holder = await second;
      await waitForContenders(2);
    }

    relay.pause();
    const pausedAt = performance.now();
    await relay.buffer(() => holder.release());
    const [name] = await other.children("/lock");
    const takeOver = async (): Promise<void> => {
      await other.delete(`/lock/${name}`);
      holder = await mutex.acquire();
    };
    if (connection === "open") {
      await relay.buffer(takeOver);
      relay.resume();
    } else {
      relay.dropFurtherBytes();
      await takeOver();
      await eventually(() => performance.now() - pausedAt > 100);
      relay.hangUp();
    }
    await waiter.sync("/lock");
    expect(callback).not.toHaveBeenCalled();

    await waitForContenders(2);
    await holder.release();
    await running;
    expect(callback).toHaveBeenCalledOnce();
  },
);

test.for([true, false])("waiters acquire while fake time stands still, with listen: %s", async (listen) => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  await using server = await EmbeddedServer.start({ listen });
  const holders: number[] = [];
  const contend = async (index: number): Promise<void> => {
    const options = listen ? {} : { driver: wireDriver({ transport: server.transport }) };
    await using client = await connect(server.connectString, options);
    await new Mutex(client, "/lock").run(async () => {
      while ((await client.children("/lock")).length + holders.length < 3);
      holders.push(index);
    });
  };
  await Promise.all([0, 1, 2].map(contend));
  expect(holders.toSorted((a, b) => a - b)).toEqual([0, 1, 2]);
});
