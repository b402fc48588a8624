import fc from "fast-check";
import { describe, expect, it } from "vitest";
import { z } from "zod";
import { decodeInstance, encodeInstance, type PayloadSchema } from "../../src/entry/entry.ts";
import { InvalidEntryError } from "../../src/errors.ts";
import { instance } from "../support/instances.ts";

const path = "/services/orders/1";
const decode = (text: string, schema?: PayloadSchema) => decodeInstance(path, Buffer.from(text), schema);
const full = {
  name: "orders",
  id: "1",
  address: "10.0.0.1",
  port: 8080,
  sslPort: 8443,
  payload: { zone: "a" },
  registrationTimeUTC: 1_700_000_000_000,
  serviceType: "PERMANENT",
  uriSpec: { parts: [{ value: "scheme", variable: true }] },
  enabled: false,
};

/** Returns the decoding error, and checks that it reveals none of the data. */
function errorOf(text: string | null, schema?: PayloadSchema): Error {
  try {
    decodeInstance(path, text === null ? null : Buffer.from(text), schema);
  } catch (error) {
    expect(error).toBeInstanceOf(InvalidEntryError);
    expect(error).toMatchObject({ code: "INVALID_ENTRY", path });
    expect(error).not.toHaveProperty("cause");
    expect((error as Error).message).not.toContain("secret");
    return error as Error;
  }
  return expect.fail("it was accepted");
}

describe("the entry format", () => {
  it("decodeInstance() reads an entry as Curator writes it", () => {
    expect(decode(JSON.stringify(full))).toEqual({ ...full, path });
    const bare = { name: "orders", id: "1", address: null, port: null, sslPort: null, payload: null, uriSpec: null };
    expect(decode(JSON.stringify(bare))).toEqual({
      ...instance("1", { address: undefined, port: undefined, registrationTimeUTC: 0 }),
    });
  });

  it("decodeInstance() ignores unknown fields", () => {
    expect(decode(JSON.stringify({ ...full, weight: 3, "@class": "x" }))).toEqual({ ...full, path });
  });

  it("a Java payload keeps its @class and round-trips unchanged", () => {
    const spring =
      '{"name":"orders","id":"1","address":"h","port":1,"sslPort":null,"payload":{"@class":"org.springframework.cloud.zookeeper.' +
      'discovery.ZookeeperInstance","id":"orders-1","name":"orders","metadata":{"zone":"eu","instance_status":"UP"}},' +
      '"registrationTimeUTC":1700000000000,"serviceType":"DYNAMIC","uriSpec":{"parts":[{"value":"scheme","variable":true},' +
      '{"value":"://","variable":false},{"value":"address","variable":true},{"value":":","variable":false},' +
      '{"value":"port","variable":true}]}}';
    expect(encodeInstance(decode(spring))).toBe(spring);
  });

  it("decodeInstance() disables an instance whose Spring Cloud status is not UP", () => {
    const enabledWith = (status: unknown, more = {}): boolean =>
      decode(JSON.stringify({ ...full, enabled: true, payload: { metadata: { instance_status: status } }, ...more }))
        .enabled;
    expect(["UP", "up", "", " ", null, undefined].map((status) => enabledWith(status))).toEqual(Array(6).fill(true));
    expect(["OUT_OF_SERVICE", "DOWN"].map((status) => enabledWith(status))).toEqual([false, false]);
    expect(enabledWith("UP", { enabled: false })).toBe(false);
  });

  it("encodeInstance() writes OUT_OF_SERVICE for a drained instance only into a Spring Cloud payload", () => {
    const drained = (payload: unknown, springCloud?: boolean): unknown =>
      (JSON.parse(encodeInstance(instance("1", { payload, enabled: false }), springCloud)) as { payload: unknown })
        .payload;
    const springClass = "org.springframework.cloud.zookeeper.discovery.ZookeeperInstance";
    const spring = { "@class": springClass, id: "a", name: "b", metadata: { zone: "eu", instance_status: "UP" } };
    expect(drained(spring)).toEqual({ ...spring, metadata: { zone: "eu", instance_status: "OUT_OF_SERVICE" } });
    const bean = { "@class": "com.example.Bean", metadata: { zone: "eu" } };
    expect(drained(bean)).toEqual(bean);
    expect(drained({ id: 7, zone: "eu", deep: {} }, true)).toEqual({
      "@class": springClass,
      id: 7,
      name: "orders",
      zone: "eu",
      deep: {},
      metadata: { id: "7", zone: "eu", instance_status: "OUT_OF_SERVICE" },
    });
    expect(() => drained("text", true)).toThrow(expect.objectContaining({ code: "INVALID_ARGUMENT" }));
  });

  it("decodeInstance() treats port 0 as missing, like Spring Cloud", () => {
    expect(decode(JSON.stringify({ ...full, port: 0, sslPort: 0 }))).toMatchObject({
      port: undefined,
      sslPort: undefined,
    });
  });

  it("decodeInstance() names the invalid field without revealing its value", () => {
    expect(errorOf(null).message).toContain("empty");
    expect(errorOf("").message).toContain("empty");
    expect(errorOf('{"secret"').message).toContain("not JSON");
    expect(errorOf("[]").message).toContain("not an object");
    expect(errorOf("null").message).toContain("not an object");
    expect(errorOf('{"id":"secret"}').message).toContain("no name");
    expect(errorOf('{"name":"secret"}').message).toContain("no id");
    const wrong = { address: 1, port: "secret", sslPort: 70_000, registrationTimeUTC: "secret", enabled: "secret" };
    const types = { serviceType: "secret", uriSpec: "secret" };
    for (const [key, value] of Object.entries({ ...wrong, ...types })) {
      expect(errorOf(JSON.stringify({ ...full, [key]: value })).message).toContain(key);
    }
    for (const parts of [null, [null], [{ value: 1, variable: true }], [{ value: "secret" }]]) {
      expect(errorOf(JSON.stringify({ ...full, uriSpec: { parts } })).message).toContain("uriSpec");
    }
  });

  it("decodeInstance() throws only InvalidEntryError for arbitrary bytes", () => {
    fc.assert(
      fc.property(
        fc.oneof(
          fc.uint8Array(),
          fc.json().map((text) => Buffer.from(text)),
        ),
        (data) => {
          try {
            decodeInstance(path, data);
          } catch (error) {
            expect(error).toBeInstanceOf(InvalidEntryError);
          }
        },
      ),
    );
  });

  it("any instance round-trips through encodeInstance() and decodeInstance()", () => {
    fc.assert(
      fc.property(
        fc.record({
          payload: fc.json().map((text) => JSON.parse(text) ?? undefined),
          port: fc.option(fc.integer({ min: 1, max: 65_535 }), { nil: undefined }),
          enabled: fc.boolean(),
          serviceType: fc.constantFrom("DYNAMIC", "STATIC", "PERMANENT", "DYNAMIC_SEQUENTIAL"),
        }),
        (details) => {
          const given = instance("1", { ...details, serviceType: details.serviceType as "STATIC" });
          expect(decode(encodeInstance(given))).toEqual(given);
        },
      ),
    );
  });

  it("encodeInstance() rejects a payload that cannot be serialized as JSON", () => {
    const cyclic: { self?: unknown } = {};
    cyclic.self = cyclic;
    for (const payload of [cyclic, { big: Object(1n) }]) {
      expect(() => encodeInstance(instance("1", { payload }))).toThrow(
        expect.objectContaining({ code: "INVALID_ARGUMENT" }),
      );
    }
  });

  it("encodeInstance() omits enabled when it is true, for older Curator versions", () => {
    expect(encodeInstance(instance("1"))).toBe(
      '{"name":"orders","id":"1","address":"10.0.0.1","port":8080,"sslPort":null,"payload":null,' +
        '"registrationTimeUTC":1700000000000,"serviceType":"DYNAMIC","uriSpec":null}',
    );
    expect(encodeInstance(instance("1", { enabled: false }))).toContain('"enabled":false}');
  });
});

describe("decodeInstance() with a schema", () => {
  const schema = z.object({ zone: z.string(), weight: z.coerce.number().default(1) });

  it("returns the schema's output as the payload", () => {
    expect(decode(JSON.stringify(full), schema).payload).toEqual({ zone: "a", weight: 1 });
  });

  it("names the fields that fail validation without revealing their values", () => {
    const { message } = errorOf(JSON.stringify({ ...full, payload: { zone: 7, weight: "secret" } }), schema);
    expect(message).toMatch(/ zone: .*; weight: /);
    expect(message).not.toContain("secret");
    expect(errorOf(JSON.stringify({ ...full, payload: null }), schema).message).toContain("fails schema validation");
  });

  it("names a throw as the cause if zod returns a promise after it", () => {
    const throwing = z.unknown().transform(() => new URL("invalid"));
    expect(errorOf(JSON.stringify(full), throwing).message).toContain("schema threw an error");
  });

  it("rejects the entry if the schema is asynchronous or throws", () => {
    const later = z.object({}).refine(async () => true);
    expect(errorOf(JSON.stringify(full), later).message).toMatch(/asynchronous|threw/);
    const standard = (validate: () => never | Promise<never>): PayloadSchema =>
      ({ "~standard": { version: 1, vendor: "test", validate } }) as PayloadSchema;
    expect(
      errorOf(
        JSON.stringify(full),
        standard(() => Promise.reject(new Error("secret"))),
      ).message,
    ).toContain("asynchronous");
    const failing = standard(() => {
      throw new Error("secret");
    });
    expect(errorOf(JSON.stringify(full), failing).message).toContain("threw");
  });
});
