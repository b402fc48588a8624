import { gzipSync } from "node:zlib";
import { type Client } from "@quorate/core";
import { expect, test } from "vitest";
import { zookeeperForFile } from "../../../../test/support/zookeeper.ts";
import { type CodecName, ConfigWatcher } from "../../src/index.ts";

let client: Client;

zookeeperForFile(async (zookeeper) => {
  client = await zookeeper.open();
});

test.each<[CodecName, string]>([
  ["json", '{\r\n"city": "Zürich"}\r\n'],
  ["yaml", "# where\r\ncity: Zürich\r\n"],
  ["toml", 'city = "Zürich"\r\n'],
  ["properties", "city=Zürich\r\n"],
])("open() reads %s in UTF-16 or with a byte order mark, and rejects invalid UTF-8", async (codec, text) => {
  const path = `/${codec}`;
  const marked = Buffer.from(`\ufeff${text}`, "utf16le");
  await client.create(path, `\ufeff${text}`);
  await using config = await ConfigWatcher.open(client, path, { codec });
  expect(config.value).toEqual({ city: "Zürich" });
  for (const data of [marked, Buffer.from(marked).swap16(), gzipSync(marked)]) {
    await client.set(path, data);
    await using again = await ConfigWatcher.open(client, path, { codec });
    expect(again.value).toEqual({ city: "Zürich" });
  }
  await client.set(path, Buffer.from(text, "latin1"));
  await expect(ConfigWatcher.open(client, path, { codec })).rejects.toMatchObject({
    code: "CONFIG_INVALID",
    issues: [{ message: "is not UTF-8" }],
  });
});
