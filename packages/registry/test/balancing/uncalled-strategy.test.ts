import { connect } from "@quorate/core";
import { EmbeddedServer } from "@quorate/testing";
import { expect, test } from "vitest";
import { DubboRegistry } from "../../src/dubbo.ts";
import { leastLoaded, random, roundRobin, ServiceRegistry, sticky, weighted } from "../../src/index.ts";
import { createDispatcher } from "../../src/undici.ts";

test.each(Object.entries({ leastLoaded, random, roundRobin, sticky, weighted }))(
  "discover() and the dispatcher reject the strategy %s without its call",
  async (name, factory) => {
    await using server = await EmbeddedServer.start();
    await using client = await connect(server.connectString);
    await using registry = new ServiceRegistry(client);
    await using dubbo = new DubboRegistry(client);
    const options = { strategy: factory as never };
    const message = `strategy must be the result of ${name}(), got the function itself`;
    await expect(registry.discover("orders", options)).rejects.toThrow(message);
    await expect(dubbo.discover("com.example.Orders", options)).rejects.toThrow(message);
    await expect(dubbo.discoverApplication("orders", options)).rejects.toThrow(message);
    expect(() => createDispatcher(registry, options)).toThrow(message);
  },
);
