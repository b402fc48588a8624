import { expect, test } from "vitest";
import { main } from "../../examples/http-services/src/main.ts";
import { ownChroot, printed } from "./support.ts";

test("the http-services example balances requests across instances and survives the loss of one", async () => {
  const { servers, client } = await ownChroot();
  const lines = await printed(main, servers);
  const responses = lines.filter((line) => line.startsWith("{")).map((line) => JSON.parse(line));
  for (const response of responses) expect(response.text).toBe("Hello Ada");
  const shared = responses.slice(1, -1).map(({ from }) => from);
  expect(new Set(shared).size).toBe(2);
  expect(responses.at(-1)?.from).toBe(responses[0]?.from);

  await client.sync("/", { quorum: true });
  for (const service of ["greetings", "frontend"]) expect(await client.children(`/services/${service}`)).toEqual([]);
});
