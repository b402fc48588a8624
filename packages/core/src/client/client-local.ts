import { isPromise } from "../async/promises.ts";
import { sharedState } from "../runtime/realm.ts";

/**
 * Returns a getter for state that each client has once. The state is created on first use. A wrapper of a client, such
 * as a proxy, gets the state of that client, and so does a second copy of this package.
 *
 * @param name as for `sharedState()`: unique, and changed with the shape of the state
 */
export function clientLocal<T extends object, C extends object = object>(
  name: string,
  create: (client: C) => T,
): (client: C) => T {
  const states = sharedState(name, () => new WeakMap<object, T>());
  return (client) => {
    // A wrapper has the same `closed` promise as its client. A test's fake may lack it.
    const { closed } = client as { readonly closed?: unknown };
    const key = isPromise(closed) ? closed : client;
    let state = states.get(key);
    if (state === undefined) states.set(key, (state = create(client)));
    return state;
  };
}
