import { type Schema } from "@quorate/core/internal";
import { TypedValue } from "@quorate/core/recipe";
import type { CodecName } from "../../src/codecs.ts";
import { loadCodec } from "../../src/codecs.ts";
import { ConfigInvalidError } from "../../src/errors.ts";
import { ConfigFormat } from "../../src/instances.ts";
import { planUpdate } from "../../src/watcher/plan-update.ts";

// oxlint-disable-next-line typescript/no-explicit-any -- the tests mutate documents of any shape
export type Change = (draft: any) => unknown;

/** The document that `update()` would write; undefined if it would write nothing. */
export async function updated(...given: Parameters<typeof updatedBytes>): Promise<string | undefined> {
  return (await updatedBytes(...given))?.toString();
}

export async function updatedBytes(
  codec: CodecName,
  data: string | Uint8Array,
  change: Change,
  schema?: Schema,
): Promise<Buffer | undefined> {
  const loaded = await loadCodec(codec, { op: "open", path: "/a" });
  const format = new ConfigFormat<unknown>(loaded, schema);
  const typed = new TypedValue(undefined as never, "/a", { format, InvalidError: ConfigInvalidError });
  const stat = { version: 3 } as never;
  const planned = await planUpdate(typed, loaded.syntax, { data: Buffer.from(data), stat }, change);
  return planned.kind === "write" ? Buffer.from(planned.written.data) : undefined;
}
