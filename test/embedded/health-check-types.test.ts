/** `npm run check:types` checks these assertions. The packages of the benchmarks provide the types of pg and ioredis. */
import type { LeaderLatchOptions } from "@quorate/leader";
import type { EphemeralNode, Group } from "@quorate/liveness";
import type { ServiceRegistry } from "@quorate/registry";
import type { Redis } from "ioredis";
import type { Pool } from "pg";
import { expectTypeOf, test } from "vitest";

type CheckOf<Options> = NonNullable<Options> extends { readonly healthCheck?: infer Check } ? Check : never;
type HealthCheck = CheckOf<LeaderLatchOptions>;

declare const pool: Pool;
declare const redis: Redis;

test("healthCheck has the same type in every recipe", () => {
  expectTypeOf<CheckOf<Parameters<typeof EphemeralNode.keep>[3]>>().toEqualTypeOf<HealthCheck>();
  expectTypeOf<CheckOf<Parameters<Group["join"]>[2]>>().toEqualTypeOf<HealthCheck>();
  expectTypeOf<CheckOf<Parameters<ServiceRegistry["register"]>[0]>>().toEqualTypeOf<HealthCheck>();
});

test("healthCheck accepts a query of pg, a ping of ioredis and a fetch()", () => {
  expectTypeOf([
    () => pool.query("SELECT 1"),
    () => redis.ping(),
    (signal) => fetch("http://127.0.0.1:8080/health", { signal }),
    () => Promise.all([pool.query("SELECT 1"), redis.ping()]),
    () => Promise.allSettled([pool.query("SELECT 1"), redis.ping()]),
    { check: () => pool.query("SELECT 1"), intervalMs: 1_000 },
  ] satisfies HealthCheck[]).toBeArray();
});

test("healthCheck rejects a result that can be null or 0, and a function that the check has not called", () => {
  expectTypeOf(() => redis.get("ready")).not.toExtend<HealthCheck>();
  expectTypeOf(() => redis.exists("ready")).not.toExtend<HealthCheck>();
  expectTypeOf(() => redis.ping).not.toExtend<HealthCheck>();
});
