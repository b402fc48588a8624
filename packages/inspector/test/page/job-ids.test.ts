import { afterAll, expect, test, vi } from "vitest";
import { eventually } from "../../../../test/support/eventually.ts";
import type { QueueItem } from "../../src/view.ts";

// The clock would start a timer that reads the document.
vi.mock("../../src/page/clock.ts", () => ({ beat: { value: 0, subscribe() {} } }));

const fetched = vi.fn<typeof fetch>();
const browser = { location: { hash: "" }, history: { pushState() {}, replaceState() {} }, addEventListener() {} };
for (const [name, value] of Object.entries({ ...browser, fetch: fetched })) vi.stubGlobal(name, value);
// These modules use the DOM, for which the tests have no types.
const { search } = await vi.importActual<{ search: { set(text: string): void } }>("../../src/page/route.ts");
const { rowMatches } = await vi.importActual<{ rowMatches: (item: QueueItem) => boolean }>(
  "../../src/page/now/filter.ts",
);
const { describeFailedChange, server } = await import("../../src/page/server.ts");

afterAll(() => void vi.unstubAllGlobals());

const jobId = "mjn8x0aa0123456789";
const empty: QueueItem = {
  kind: "queue",
  path: "/mail",
  ready: 1,
  delayed: 0,
  claimed: [],
  failed: [],
  failedCount: 0,
};

test.each([jobId, `job ${jobId}`, `q0-t17-a2-gmjn8-${jobId}-0000000003`])(
  "the filter %s finds a dead letter's queue",
  (id) => {
    fetched.mockImplementation(async () => Response.json({ paths: [], more: false }));
    const item = `q0-a5-gmjn9-${jobId}1x-0000000000`;
    search.set(id);
    const failed = [{ item, jobId, attempts: 5, sinceMs: 0, path: `/mail/failed/${item}`, bytes: 0 }];
    expect([rowMatches({ ...empty, failed }), rowMatches(empty)]).toEqual([true, false]);
  },
);

test.each(["paymentsprocessing-", "paymentsprocessing"])("the filter %s1 is not shortened to a job id", (name) => {
  fetched.mockImplementation(async () => Response.json({ paths: [], more: false }));
  search.set(`${name}1`);
  expect([1, 2].map((index) => rowMatches({ ...empty, path: `/${name}${index}` }))).toEqual([true, false]);
});

test("the filter finds the queue of a ready item by its id", async () => {
  fetched.mockImplementation(async () => Response.json({ paths: ["/mail/items/q0-0000000007"], more: false }));
  search.set("q0-0000000007@0x1f");
  await eventually(() => expect(rowMatches(empty)).toBe(true));
  expect(fetched.mock.lastCall?.[0]).toBe("search?text=q0-0000000007");
  expect(rowMatches({ ...empty, path: "/other" })).toBe(false);
});

test.each([
  ["Outcome unknown", () => Promise.reject(new TypeError("fetch failed"))],
  ["Outcome unknown", async () => new Response("", { status: 504 })],
  ["Partly applied", async () => Response.json({ error: { message: "", outcome: "partial" } }, { status: 403 })],
  ["Failed", async () => Response.json({ error: { message: "" } }, { status: 403 })],
])("a change that ends with an error is described as %s (%#)", async (start, respond) => {
  fetched.mockImplementation(respond);
  expect(await server.change({ do: "pause-schedule", path: "/a" }).catch(describeFailedChange)).toContain(`${start}:`);
});
