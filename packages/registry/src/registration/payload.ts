import { checkedPayload, type PayloadSchema, payloadAsRead } from "../entry/entry.ts";
import type { ServiceInstance } from "../entry/service-instance.ts";

interface PayloadOptions {
  readonly schema?: PayloadSchema | undefined;
  readonly springCloud?: boolean | undefined;
}

/**
 * Validates a payload as it is given, and as views will read it, or they would skip the instance.
 *
 * @throws InvalidEntryError; InvalidArgumentError if the payload cannot be stored
 */
export function checkPayload(instance: ServiceInstance, options: PayloadOptions, op: "register" | "update"): void {
  const { payload, path } = instance;
  const { schema, springCloud = false } = options;
  const context = { op, path };
  if (payload !== null && payload !== undefined) checkedPayload(payload, schema, context);
  // A schema that rejects the status of a drain must not prevent that drain.
  const stored = payloadAsRead({ ...instance, enabled: true }, schema, springCloud, op);
  checkedPayload(stored, schema, context, hintFor(payload, springCloud));
}

function hintFor(payload: unknown, springCloud: boolean): string | undefined {
  if (payload !== null && payload !== undefined) {
    const json = "views read the payload as JSON, so the schema must convert a date or a bigint";
    return springCloud ? `${json}, and allow Spring's fields and the strings in its metadata` : json;
  }
  if (springCloud)
    return "with springCloud, views read a missing payload as an object with Spring's fields, so pass a payload";
  return payload === null ? "views read null as undefined, so the schema must accept undefined" : undefined;
}
