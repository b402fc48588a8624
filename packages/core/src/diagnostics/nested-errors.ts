/**
 * Replaces the errors inside an object that an application logs. This code is frozen: `Client.logger` states all that it
 * does, and any further redaction is the job of the application's logger.
 *
 * @module
 */
import { isError, isPlainObject } from "../runtime/realm.ts";

/** How many levels of plain objects and arrays are searched. */
const maxDepth = 5;

/** A plain object or an array that the search has reached. */
interface Container {
  readonly original: object;
  readonly depth: number;
  readonly parents: Container[];
  /** The values of its enumerable properties. Each getter is called only once. */
  readonly values: Map<PropertyKey, unknown>;
  /** Whether one of those values is an error, or its getter has thrown. */
  needsCopy: boolean;
}

/**
 * Returns `root` itself if it contains no error. Otherwise copies the containers that lead to an error, and keeps their
 * cycles. Each container is read once.
 */
export function replaceNestedErrors(root: object, replace: (error: Error) => unknown): unknown {
  const toCopy = new Set(findContainers(root).filter(({ needsCopy }) => needsCopy));
  // The loop also visits the parents that it adds.
  for (const { parents } of toCopy) {
    for (const parent of parents) toCopy.add(parent);
  }

  const copies = new Map<unknown, object>();
  for (const { original } of toCopy) copies.set(original, emptyCopyOf(original));
  const toLogged = (value: unknown): unknown => (isError(value) ? replace(value) : (copies.get(value) ?? value));
  for (const container of toCopy) copyProperties(container, copies.get(container.original) as object, toLogged);
  return toLogged(root);
}

export function isPlain(value: unknown): value is object {
  return typeof value === "object" && value !== null && isPlainObject(value);
}

/** `Array.prototype` of any realm is an array itself, unlike the prototype of a subclass. */
function isPlainArray(value: unknown): value is unknown[] {
  return Array.isArray(value) && Array.isArray(Object.getPrototypeOf(value));
}

/** Searches breadth first. It skips instances of classes, whose private state a copy would lose. */
function findContainers(root: object): Container[] {
  const found = new Map<unknown, Container>([[root, readContainer(root, 1)]]);
  for (const container of found.values()) {
    for (const value of container.values.values()) {
      if (!isPlain(value) && !isPlainArray(value)) continue;
      if (!found.has(value) && container.depth < maxDepth) found.set(value, readContainer(value, container.depth + 1));
      found.get(value)?.parents.push(container);
    }
  }
  return [...found.values()];
}

/** Calls getters too, because a JSON logger does, and would write all fields of an error that one returns. */
function readContainer(original: object, depth: number): Container {
  const container: Container = { original, depth, parents: [], values: new Map(), needsCopy: false };
  for (const key of Object.keys(original)) {
    try {
      const value: unknown = Reflect.get(original, key);
      container.values.set(key, value);
      if (isError(value)) container.needsCopy = true;
    } catch {
      // The getter would also throw in a JSON logger, which would lose the line.
      container.values.set(key, undefined);
      container.needsCopy = true;
    }
  }
  return container;
}

function emptyCopyOf(original: object): object {
  return Array.isArray(original) ? [] : {};
}

/**
 * Keeps what hides a value from `util.inspect()`: getters, and a custom `inspect()`. The searched properties become
 * writable, because a logger may redact one by writing to it.
 */
function copyProperties({ original, values }: Container, copy: object, toLogged: (value: unknown) => unknown): void {
  const properties: PropertyDescriptorMap = Object.getOwnPropertyDescriptors<object>(original);
  for (const [key, value] of values) {
    const isGetter = properties[key]?.get !== undefined;
    const access = isGetter ? accessorOf(toLogged(value)) : { value: toLogged(value), writable: true };
    properties[key] = { ...access, enumerable: true, configurable: true };
  }
  Object.defineProperties(copy, properties);
}

function accessorOf(initial: unknown): PropertyDescriptor {
  let value = initial;
  return {
    get: () => value,
    set: (next: unknown) => {
      value = next;
    },
  };
}
