import { once } from "node:events";
import { type AddressInfo, createConnection, createServer } from "node:net";
import { connect } from "@quorate/core";
import { native } from "@quorate/native";
import { FrameDecoder, Xid } from "@quorate/protocol";
import { ServiceRegistry } from "@quorate/registry";
import { createDispatcher } from "@quorate/registry/undici";
import { EmbeddedServer } from "@quorate/testing";
import { request } from "undici";
import { describe, expect, onTestFinished, test } from "vitest";

/** A proxy that counts the bytes of watch events. Pings and polls depend on the time, and all other reads on an event. */
async function startMeter({ connectString }: EmbeddedServer) {
  const meter = { address: "", eventBytes: 0 };
  const count = (frame: Buffer): void => {
    if (frame.readInt32BE(0) === Xid.notification) meter.eventBytes += frame.length;
  };
  const proxy = createServer({ noDelay: true }, (client) => {
    const frames = new FrameDecoder();
    const server = createConnection({
      port: Number(connectString.split(":").at(-1)),
      host: "127.0.0.1",
      noDelay: true,
    });
    server.on("data", (chunk) => frames.push(chunk, count));
    client.on("error", () => server.destroy()).pipe(server);
    server.on("error", () => client.destroy()).pipe(client);
  });
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void proxy.close());
  meter.address = `127.0.0.1:${(proxy.address() as AddressInfo).port}`;
  return meter;
}

async function dispatch(registry: ServiceRegistry, names?: Record<string, string>): Promise<AsyncDisposable> {
  const dispatcher = createDispatcher(registry, { names });
  await expect(request("http://orders.service/", { dispatcher })).rejects.toThrow("available: none is registered");
  return dispatcher;
}

const callers: Record<string, (registry: ServiceRegistry) => Promise<AsyncDisposable>> = {
  "discover()": (registry) => registry.discover("orders"),
  "services()": (registry) => registry.services(),
  "the dispatcher": (registry) => dispatch(registry),
  "the dispatcher with names": (registry) => dispatch(registry, { orders: "orders" }),
};

describe.for(["wire", "native"])("with the %s driver", (driver) => {
  test.for(Object.entries(callers))(
    "%s receives nothing when an instance of another service changes",
    async ([, open]) => {
      await using server = await EmbeddedServer.start();
      const meter = await startMeter(server);
      await using fleet = await connect(server.connectString);
      await using caller = await connect(meter.address, { driver: driver === "native" ? native() : undefined });
      await fleet.create("/services/billing/old", "{}", { parents: true });
      await using _view = await open(new ServiceRegistry(caller));

      await fleet.create("/services/billing/new", "{}");
      await fleet.set("/services/billing/old", '{"enabled":false}');
      await fleet.delete("/services/billing/old");
      await caller.sync("/");
      expect(meter.eventBytes).toBe(0);

      await fleet.create("/services/orders");
      await caller.sync("/");
      expect(meter.eventBytes).toBeGreaterThan(0);
    },
  );
});
