/** A znode whose name its own recipe cannot parse is ignored forever, so every name that can be written must parse back. */
import type { Session, Stat } from "@quorate/core";
import { sortContenders } from "@quorate/core/recipe";
import fc from "fast-check";
import { expect, test, vi } from "vitest";
import { entryName, entryNumber } from "../../packages/config/src/history/records.ts";
import { protectedPath } from "../../packages/core/src/operations/protected-create.ts";
import { candidateName, latchQueue, priorityOf } from "../../packages/leader/src/participants.ts";
import { mutexQueue } from "../../packages/lock/src/mutex/options.ts";
import { formatSequence, readerQueue, sequenceOf, writerQueue } from "../../packages/lock/src/read-write/layout.ts";
import { PermitRequest, waiterMarker, wantedBy } from "../../packages/lock/src/semaphore/demand.ts";
import { limitTag } from "../../packages/lock/src/semaphore/limit.ts";
import { encodeUrl, providerUrl } from "../../packages/registry/src/dubbo/provider-url.ts";
import { decodeUrl } from "../../packages/registry/src/dubbo/url.ts";
import { isOfNewProcess, Seniority, marker as turnMarker } from "../../packages/schedule/src/seniority.ts";
import { shardQueue } from "../../packages/shards/src/shard.ts";
import { holdersOf, IdPool, waiterName } from "../../packages/sync/src/ids/id-pool.ts";
import {
  type ItemName,
  ItemNamer,
  jobIdOf,
  parseItemName,
  recordToken,
  tokenGeneratorForMove,
} from "../../packages/sync/src/queue/item-name.ts";

function forAll<T>(model: { [K in keyof T]: fc.Arbitrary<T[K]> }, check: (values: T) => unknown): Promise<void> {
  const property = fc.asyncProperty(fc.record(model), async (values) => void (await check(values as T)));
  return fc.assert(property, { seed: 1, numRuns: 500 });
}

const optional = <T>(values: fc.Arbitrary<T>) => fc.option(values, { nil: undefined });

/** What a protected sequential create adds to a name. The server's counter is an int32. */
const creates = fc.record({ uuid: fc.uuid(), sequence: fc.integer() }).map(({ uuid, sequence }) => ({
  sequence,
  nameOf: (prefix: string): string => protectedPath(`/${prefix}`, uuid).slice(1) + formatSequence(sequence),
}));

test("a queue item's name parses back, also after it has been moved", () =>
  forAll(
    {
      priority: fc.integer({ min: -9_999, max: 9_999 }),
      dueMs: optional(fc.maxSafeNat()),
      // Refunds can make the count negative.
      attempts: fc.oneof(fc.integer({ min: -3, max: 3 }), fc.nat()),
      ctime: fc.bigInt({ min: -1n, max: BigInt(Date.UTC(9999, 0)) }),
      sequence: fc.integer(),
      recordsAfterMoves: fc.array(fc.boolean(), { maxLength: 40, size: "max" }),
      hasKey: fc.boolean(),
    },
    ({ priority, dueMs, attempts, ctime, sequence, recordsAfterMoves, hasKey }) => {
      const [namer, stat] = [new ItemNamer(), { ctime, czxid: 1n } as Stat];
      const write = (token: string | undefined, hasRecord: boolean): ItemName => {
        const name = namer.prefix({ priority, dueMs, attempts, token }, stat) + formatSequence(sequence);
        const parsed = parseItemName(name) ?? expect.fail(`cannot parse ${name}`);
        const generation = Math.max(0, Number(ctime));
        expect(parsed).toMatchObject({ priority, dueMs, attempts: Math.max(0, attempts), generation, sequence });
        expect(recordToken(parsed)).toBe(hasRecord ? token : undefined);
        return parsed;
      };
      const first = write(hasKey ? namer.recordToken() : undefined, hasKey);
      let item = first;
      for (const hasRecord of recordsAfterMoves)
        item = write(tokenGeneratorForMove(item, stat, hasRecord)(), hasRecord);
      expect(jobIdOf(item, stat)).toBe(jobIdOf(first, stat));
    },
  ));

test.for([mutexQueue("/a", {}), readerQueue("/a"), writerQueue("/a"), shardQueue("/a", 0)])(
  "a contender's name with the marker $marker parses back",
  ({ marker }) =>
    forAll({ create: creates }, ({ create: { nameOf, sequence } }) =>
      expect(sortContenders([nameOf(marker)], marker)).toMatchObject([{ marker, sequence }]),
    ),
);

test.for([readerQueue("/a"), writerQueue("/a")])(
  "a nested hold's name with the marker $marker keeps its owner's position",
  ({ marker }) =>
    forAll({ create: creates, first: fc.integer() }, ({ create, first }) =>
      expect(sequenceOf(`/a/${create.nameOf(marker + formatSequence(first))}`)).toBe(first),
    ),
);

test("a semaphore waiter's name parses back with its permits", () =>
  forAll(
    { create: creates, id: fc.bigInt(-(2n ** 63n), 2n ** 63n - 1n), permits: fc.integer({ min: 1 }) },
    ({ create, id, permits }) =>
      PermitRequest.run({ id } as Session, "/a", permits, async (request) => {
        const tag = limitTag(permits, "/a");
        const name = create.nameOf(tag + request.waiterName);
        expect(sortContenders([name], waiterMarker)).toMatchObject([{ sequence: create.sequence }]);
        expect(wantedBy(name, tag)).toBe(permits);
      }),
  ));

test("a candidate's name parses back with its priority", () =>
  forAll({ create: creates, priority: optional(fc.maxSafeInteger()) }, ({ create, priority }) => {
    const queue = latchQueue("/a");
    const name = create.nameOf(candidateName(priority, queue));
    expect(sortContenders([name], queue.marker)).toMatchObject([{ sequence: create.sequence }]);
    expect(priorityOf(name)).toBe(priority ?? 0);
  }));

test("the name of a schedule's process parses back with its age", () =>
  forAll({ create: creates, ageMs: fc.double({ min: 0, max: 20_000, noNaN: true }) }, ({ create, ageMs }) => {
    const seniority = new Seniority();
    vi.spyOn(seniority, "ageMs", "get").mockReturnValue(ageMs);
    const name = create.nameOf(seniority.nameIn({ negotiatedTimeoutMs: 10_000 } as Session));
    expect(sortContenders([name], turnMarker)).toMatchObject([{ sequence: create.sequence }]);
    expect(isOfNewProcess(name)).toBe(ageMs < 10_000);
  }));

test("the names of a worker id's holder and waiter parse back with the id and the count", () =>
  forAll({ create: creates, id: fc.integer({ min: 1, max: 2 ** 32 - 2 }) }, ({ create, id }) => {
    // The waiter reserves the ids below the holder's.
    const names = [waiterName(id), holdersOf("/a", id).marker].map(create.nameOf);
    expect(new IdPool(names, id + 1).isExhausted).toBe(true);
    expect(new IdPool(names, id + 2).freeAfter(0)).toBe(id + 1);
  }));

test("the name of a configuration's history entry parses back", () =>
  forAll({ number: fc.nat() }, ({ number }) => expect(entryNumber(entryName(number))).toBe(number)));

test("a Dubbo provider's name parses back with its parameters", () => {
  const text = fc.oneof(fc.string(), fc.string({ unit: "grapheme" }));
  const names = text.map((name) => `x${name.replaceAll(/[&=?#/,*\s]/g, "")}`);
  const values = text.map((value) => value.replaceAll("&", ""));
  const address = fc.oneof(fc.ipV4(), fc.constantFrom("::1", "2001:db8::7", "orders.example"));
  const port = fc.integer({ min: 1, max: 65_535 });
  return forAll({ name: names, address, port, parameters: fc.dictionary(names, values, { maxKeys: 3 }) }, (options) => {
    const url = providerUrl(options, 1, { op: "register" });
    expect(decodeUrl(`/providers/${encodeUrl(url, { op: "register" })}`)).toEqual(url);
  });
});
