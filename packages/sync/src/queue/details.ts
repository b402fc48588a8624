/**
 * The data of an item's record. A dead letter's record, `details/<token>`, is created and deleted in the same
 * transaction as the dead letter.
 */

import type { Client } from "@quorate/core";
import { fieldsOf, invalidArgument, joinPath, redactUrls, truncate, tryParseJson } from "@quorate/core/internal";
import { type CallOptions, type ErrorContext, ignoreNoNode } from "@quorate/core/recipe";
import { type ItemName, recordToken } from "./item-name.ts";
import type { Layout } from "./layout.ts";

export interface Details {
  readonly reason?: string | undefined;
  readonly key?: string | undefined;
}

/** In UTF-16 code units, like a string's `length`. */
export const maxReasonLength = 1_024;

/** @throws InvalidArgumentError */
export function checkReason(reason: unknown, context: ErrorContext): void {
  if (reason !== undefined && typeof reason !== "string") throw invalidArgument("reason", "a string", reason, context);
}

/** JSON, because UTF-8 alone would change an unpaired surrogate. */
export function encodeDetails({ reason, key }: Details): Uint8Array {
  return Buffer.from(JSON.stringify({ reason: reason && truncate(redactUrls(reason), maxReasonLength), key }));
}

/** Ignores invalid data, so that a damaged record does not hide its item. */
function decodeDetails(data: Uint8Array | null): Details {
  const { reason, key } = fieldsOf(tryParseJson(data));
  return { ...(typeof reason === "string" && { reason }), ...(typeof key === "string" && { key }) };
}

/** Undefined if the dead letter's name shows that it has no record. */
export function detailsPath(layout: Layout, item: ItemName): string | undefined {
  const token = recordToken(item);
  return token && joinPath(layout.details, token);
}

/** Reads a record. Undefined if there is none. */
export async function readDetails(
  reader: Pick<Client, "get">,
  path: string | undefined,
  callOptions: CallOptions = {},
): Promise<Details | undefined> {
  const znode = path === undefined ? undefined : await ignoreNoNode(reader.get(path, callOptions));
  return znode && decodeDetails(znode.data);
}
