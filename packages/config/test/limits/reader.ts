/**
 * A process with a small heap that watches a configuration. Arguments: connect string, `node` or `tree`, codec, path,
 * snapshot file. It prints a line for each version, and edits the value when it reads a line from stdin.
 */
import { createInterface } from "node:readline";
import { connect } from "@quorate/core";
import { type CodecName, ConfigTree, ConfigWatcher } from "../../src/index.ts";

const [connectString = "", kind, codec, path = "", snapshotFile] = process.argv.slice(2);
const quiet = (): void => {};
const logger = { debug: quiet, info: quiet, warn: quiet, error: quiet };
const client = await connect(connectString, { logger, sessionTimeoutMs: 40_000 });
const options = { codec: codec as CodecName, snapshotFile };
const config: ConfigTree | ConfigWatcher =
  kind === "tree" ? await ConfigTree.open(client, path, options) : await ConfigWatcher.open(client, path, options);
const onInvalid = ({ issues }: { readonly issues: readonly { readonly message: string }[] }): void =>
  console.log(`invalid: ${issues[0]?.message}`);
if (config instanceof ConfigTree) config.on("invalid", onInvalid);
else {
  config.on("invalid", onInvalid);
  createInterface({ input: process.stdin }).on("line", () => {
    config
      .edit((draft) => void Object.assign(draft as object, { edited: "yes" }))
      .catch((error: Error) => console.log(`rejected: ${error.message}`));
  });
}
for await (const { value } of config.watch()) console.log(`value: ${String((value as { ok?: unknown }).ok)}`);
