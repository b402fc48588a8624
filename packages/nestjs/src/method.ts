import { InvalidArgumentError } from "@quorate/core";

export type Method = (this: unknown, ...args: unknown[]) => unknown;

/** `Class.method`, for messages. */
export function methodName(target: object, key: string | symbol): string {
  return `${typeof target === "function" ? target.name : target.constructor.name}.${String(key)}`;
}

/**
 * The method that a decorator was applied to.
 *
 * @throws InvalidArgumentError for a static method, an accessor or a property: Nest manages only instances and their
 *   methods
 */
export function instanceMethod(
  decorator: string,
  target: object,
  key: string | symbol,
  descriptor: PropertyDescriptor | undefined,
): Method {
  if (typeof target !== "function" && typeof descriptor?.value === "function") return descriptor.value as Method;
  const message = `the target of @${decorator}() must be an instance method, got ${methodName(target, key)}`;
  throw new InvalidArgumentError(message, { op: decorator });
}

/**
 * Passes a method's result through, unless it is lazy.
 *
 * @throws InvalidArgumentError for an Observable or a generator, whose work would run without the lease or not at all
 */
export function checkNotLazy(name: string, result: unknown): unknown {
  const has = (key: PropertyKey): boolean => typeof Reflect.get(Object(result) as object, key) === "function";
  // An entity may have a subscribe() method too. Observables without pipe() have the key that RxJS's from() accepts.
  const interopKey = (Symbol as { observable?: symbol }).observable ?? "@@observable";
  const isObservable = has("subscribe") && (has("pipe") || has(interopKey));
  const isGenerator = has("next") && Object.prototype.toString.call(result).endsWith("Generator]");
  if (!isObservable && !isGenerator) return result;
  const got = isGenerator ? "a generator" : "an Observable; use lastValueFrom()";
  throw new InvalidArgumentError(`the result of ${name} must be a value or a promise, got ${got}`, { op: name });
}
