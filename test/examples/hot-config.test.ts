import { expect, test } from "vitest";
import { main } from "../../examples/hot-config/src/main.ts";
import { ownChroot, printed } from "./support.ts";

test("the hot-config example applies valid updates and ignores an invalid one", async () => {
  const { servers } = await ownChroot();
  expect(await printed(main, servers)).toEqual([
    'initial limits: {"requestsPerSecond":100,"burst":10}',
    'updated limits: {"requestsPerSecond":250,"burst":10}',
    "ignored an update with an invalid requestsPerSecond",
    'unchanged limits: {"requestsPerSecond":250,"burst":10}',
    'updated limits: {"requestsPerSecond":300,"burst":10}',
  ]);
});
