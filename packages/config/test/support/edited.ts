import { type Schema } from "@quorate/core/internal";
import { TypedValue } from "@quorate/core/recipe";
import { type Plan } from "@quorate/document";
import { planEdit } from "../../../document/src/plan-edit.ts";
import type { CodecName } from "../../src/codecs.ts";
import { loadCodec } from "../../src/codecs.ts";
import { ConfigFormat } from "../../src/config-format.ts";
import { ConfigInvalidError } from "../../src/errors.ts";

// oxlint-disable-next-line typescript/no-explicit-any -- the tests mutate documents of any shape
export type Change = (draft: any, current?: any) => unknown;

/** The document that `edit()` would write; undefined if it would write nothing. */
export async function edited(...given: Parameters<typeof editedBytes>): Promise<string | undefined> {
  return (await editedBytes(...given))?.toString();
}

/** The value that is stored as JSON after `edit()`. */
export async function storedAfter(schema: Schema, stored: unknown, change: Change): Promise<unknown> {
  const text = JSON.stringify(stored);
  return JSON.parse((await edited("json", text, change, schema)) ?? text);
}

export async function editedBytes(...given: Parameters<typeof planned>): Promise<Buffer | undefined> {
  const plan = await planned(...given);
  return plan.kind === "write" ? Buffer.from(plan.written.data) : undefined;
}

export async function planned(
  codec: CodecName,
  data: string | Uint8Array,
  change: Change,
  schema?: Schema,
): Promise<Plan<unknown>> {
  const loaded = await loadCodec(codec, { op: "open", path: "/a" });
  const [typed, untyped] = [schema, undefined].map((each) => {
    const format = new ConfigFormat<unknown>(loaded, each);
    return new TypedValue(undefined as never, "/a", { format, InvalidError: ConfigInvalidError });
  }) as [TypedValue<unknown, ConfigInvalidError>, TypedValue<unknown, ConfigInvalidError>];
  const node = { data: Buffer.from(data), stat: { version: 3 } as never };
  return planEdit({ typed, untyped, syntax: loaded.syntax }, node, {
    call: change,
    declaresCurrent: change.length > 1,
  });
}
