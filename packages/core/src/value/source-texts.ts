import { isDeepStrictEqual, types } from "node:util";
import { copyOf, define, instancesIn, isRecord, isReference, isShared, isUrl } from "./values.ts";

/** Remembers the stored strings that one schema has made instances from, such as a wrapper that hides a password. */
export class SourceTexts {
  readonly #sources = new WeakMap<object, { readonly text: string; readonly state: string | undefined }>();
  /** By their first instance. A list is restored only whole, because the schema may have sorted or filtered it. */
  readonly #lists = new WeakMap<
    object,
    {
      readonly stored: unknown;
      readonly output: unknown;
      readonly states: readonly (string | undefined)[];
      readonly instances: readonly object[];
    }
  >();
  readonly #withoutText = new WeakSet<object>();
  #isEmpty = true;

  record(output: unknown, stored: unknown): void {
    if (!isReference(output) || output === stored) return;
    if (typeof stored === "string" && isInstance(output)) {
      this.#sources.set(output, { text: stored, state: instanceStateOf(output) });
      this.#isEmpty = false;
    } else if (isRecord(output) && isRecord(stored)) {
      for (const key of Object.keys(output)) {
        const inner: unknown = Object.getOwnPropertyDescriptor(output, key)?.value;
        if (isReference(inner)) this.record(inner, Object.hasOwn(stored, key) ? stored[key] : undefined);
      }
    } else if (!isListOfScalars(output)) {
      const instances = instancesIn(output).filter(isInstance);
      const [first] = instances;
      if (first === undefined) return;
      for (const instance of instances) this.#withoutText.add(instance);
      if (!Array.isArray(output) || isShared(output) || stored === undefined || instancesIn(stored).length > 0) return;
      this.#lists.set(first, {
        output: copyOf(output),
        stored: copyOf(stored),
        instances,
        states: instances.map(instanceStateOf),
      });
      this.#isEmpty = false;
    }
  }

  /** Whether the schema has made the instance without a stored string of its own, as for a default. */
  lacksText(value: unknown): boolean {
    return isReference(value) && this.#withoutText.has(value);
  }

  /** The stored form of a list with instances, if neither the list nor an instance has changed. */
  #storedList(list: readonly unknown[]): unknown {
    const instances = instancesIn(list).filter(isInstance);
    const known = instances[0] && this.#lists.get(instances[0]);
    if (known === undefined || !isDeepStrictEqual(list, known.output)) return undefined;
    const isUnchanged = (instance: object, at: number): boolean =>
      instance === known.instances[at] &&
      known.states[at] !== undefined &&
      known.states[at] === instanceStateOf(instance);
    return instances.length === known.instances.length && instances.every(isUnchanged) ? known.stored : undefined;
  }

  /** Returns the value with the stored string in the place of each such instance that has not changed. */
  restore(value: unknown, around: Set<object> = new Set()): unknown {
    if (this.#isEmpty || !isReference(value) || around.has(value)) return value;
    const source = this.#sources.get(value);
    if (source !== undefined)
      return source.state !== undefined && source.state === instanceStateOf(value) ? source.text : value;
    if (!isRecord(value) && (!Array.isArray(value) || isShared(value))) return value;
    const list = Array.isArray(value) ? this.#storedList(value) : undefined;
    if (list !== undefined) return list;
    around.add(value);
    const copy = Array.isArray(value) ? [] : {};
    for (const [key, item] of Object.entries(value)) define(copy, key, this.restore(item, around));
    around.delete(value);
    return copy;
  }
}

/** Excludes the built-in classes that are written whole, or whose changes `instanceStateOf()` cannot see. */
export function isInstance(value: unknown): value is object {
  if (!isReference(value) || !isShared(value) || isUrl(value)) return false;
  return !(types.isMap(value) || types.isSet(value) || types.isDate(value) || ArrayBuffer.isView(value));
}

function isListOfScalars(value: object): boolean {
  return Array.isArray(value) && !isShared(value) && !value.some(isReference);
}

export function instanceStateOf(instance: object): string | undefined {
  return jsonOf([instance, Object.values(instance)]);
}

export function jsonOf(value: unknown): string | undefined {
  try {
    return JSON.stringify(value);
  } catch {
    return undefined;
  }
}
