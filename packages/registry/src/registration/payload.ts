import { checkedPayload, type PayloadSchema } from "../entry/entry.ts";
import { toJava } from "../entry/java-payload.ts";
import type { ServiceInstance } from "../entry/service-instance.ts";

interface PayloadOptions {
  readonly schema?: PayloadSchema | undefined;
  readonly springCloud?: boolean | undefined;
}

/**
 * Validates a payload. A missing one is validated as views will read it, or they would skip the instance.
 *
 * @throws InvalidEntryError
 */
export function checkPayload(instance: ServiceInstance, options: PayloadOptions, op: "register" | "update"): void {
  const { payload, path } = instance;
  const { schema, springCloud } = options;
  const context = { op, path };
  if (springCloud && (payload === null || payload === undefined)) {
    const hint = "with springCloud, views read a missing payload as an object with Spring's fields, so pass a payload";
    checkedPayload(toJava(null, instance, true, op), schema, context, hint);
  } else if (payload === null) {
    checkedPayload(undefined, schema, context, "views read null as undefined, so the schema must accept undefined");
  } else {
    checkedPayload(payload, schema, context);
  }
}
