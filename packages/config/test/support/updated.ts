import { type Schema } from "@quorate/core/internal";
import { TypedValue } from "@quorate/core/recipe";
import { type Plan } from "@quorate/document";
import { planEdit } from "../../../document/src/plan-edit.ts";
import { planUpdate } from "../../../document/src/plan-update.ts";
import type { CodecName } from "../../src/codecs.ts";
import { loadCodec } from "../../src/codecs.ts";
import { ConfigFormat } from "../../src/config-format.ts";
import { ConfigInvalidError } from "../../src/errors.ts";

// oxlint-disable-next-line typescript/no-explicit-any -- the tests mutate documents of any shape
export type Change = (draft: any) => unknown;

/** The document that `update()` would write; undefined if it would write nothing. */
export async function updated(...given: Parameters<typeof updatedBytes>): Promise<string | undefined> {
  return (await updatedBytes(...given))?.toString();
}

/** The document that `edit()` would write; undefined if it would write nothing. */
export function edited(codec: CodecName, data: string, change: Change, schema: Schema): Promise<string | undefined> {
  return updated(codec, data, change, schema, "edit");
}

export async function updatedBytes(...given: Parameters<typeof planned>): Promise<Buffer | undefined> {
  const plan = await planned(...given);
  return plan.kind === "write" ? Buffer.from(plan.written.data) : undefined;
}

export async function planned(
  codec: CodecName,
  data: string | Uint8Array,
  change: Change,
  schema?: Schema,
  op: "update" | "edit" = "update",
): Promise<Plan<unknown>> {
  const loaded = await loadCodec(codec, { op: "open", path: "/a" });
  const [typed, untyped] = [schema, undefined].map((each) => {
    const format = new ConfigFormat<unknown>(loaded, each);
    return new TypedValue(undefined as never, "/a", { format, InvalidError: ConfigInvalidError });
  }) as [TypedValue<unknown, ConfigInvalidError>, TypedValue<unknown, ConfigInvalidError>];
  const node = { data: Buffer.from(data), stat: { version: 3 } as never };
  return op === "edit"
    ? planEdit(typed, untyped, loaded.syntax, node, change)
    : planUpdate(typed, loaded.syntax, node, change);
}
