import { hasSpringOrDubboClass } from "../entry/java-payload.ts";
import type { ServiceInstance } from "../entry/service-instance.ts";

/**
 * What the details of an `update()` say about `enabled`. Only `explicit` overrides an operator's change.
 *
 * - `omitted`: they have no `enabled`.
 * - `copied`: they repeat the `true` of an enabled instance, as `{ ...registration.instance, payload }` does. That must
 *   not undo an operator's drain that has not been read yet.
 * - `explicit`: they set it.
 */
type EnabledIntent = "omitted" | "copied" | "explicit";

/** @param staysEnabled whether the instance is enabled both before and after the update */
export function enabledIntent(
  details: { readonly enabled?: boolean | undefined },
  staysEnabled: boolean,
): EnabledIntent {
  if (details.enabled === undefined) return "omitted";
  return "id" in details && staysEnabled ? "copied" : "explicit";
}

/**
 * Whether an update sets the payload's status to `UP`. A discovered payload, which names Spring Cloud's or Dubbo's
 * class, carries the status of a drain. That status must not outlast the drain.
 *
 * @param before the instance as it was last encoded, without an operator's later change
 */
export function setsStatusUp(intent: EnabledIntent, before: ServiceInstance, after: ServiceInstance): boolean {
  if (!after.enabled) return false;
  switch (intent) {
    case "explicit":
      return true;
    case "copied":
      return hasSpringOrDubboClass(after.payload);
    case "omitted":
      // An operator has ended the drain, and the payload is still the one from that drain.
      return !before.enabled && after.payload === before.payload && hasSpringOrDubboClass(after.payload);
  }
}
