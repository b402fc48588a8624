import { ConfigWatcher } from "@quorate/config";
import { expect, test } from "vitest";
import { envCodec } from "../../examples/hot-config/src/env-codec.ts";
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
    '.env settings: {"HOST":"db","PORT":"5432"}',
  ]);
});

test("edit() with the .env codec keeps the values of a file that has comments, indentation and CRLF", async () => {
  const { client } = await ownChroot();
  await client.create("/env", '  # staging\r\nHOST=db\r\n  \r\n\tNOTE="it\'s #1"\r\n');
  await using config = await ConfigWatcher.open(client, "/env", { codec: envCodec });
  const { value } = await config.edit((draft) => ({ ...draft, PORT: "5432" }));
  expect(value).toEqual({ HOST: "db", NOTE: "it's #1", PORT: "5432" });
});

test.each([
  ["a value with both kinds of quotes", "NOTE", "it's `1`"],
  ["a value with a carriage return", "NOTE", "a\rb"],
  ["a name with a space", "MY NOTE", "a"],
])("the .env codec's encode() throws for %s", (_, name, value) => {
  expect(() => envCodec.encode({ [name]: value })).toThrow("cannot be written as .env");
});
