/**
 * State that all copies of this package in one realm share. A hot reload or `jest.resetModules()` loads a second copy, whose recipes then get clients
 * of the first one. Change the name when the shape of the state changes.
 */
export function sharedState<T>(name: string, create: () => T): T {
  const key = Symbol.for(`@quorate/${name}`);
  if (!Object.hasOwn(globalThis, key)) Object.defineProperty(globalThis, key, { value: create(), configurable: true });
  return Reflect.get(globalThis, key) as T;
}
