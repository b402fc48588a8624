/**
 * Whether a dispatcher is an `Agent` without settings, of any copy of undici. undici has no public way to tell, so this
 * reads its symbols. Anything unknown counts as a setting, because it may be a proxy.
 */
export function isDefaultAgent(dispatcher: object): boolean {
  const agent = unwrapped(dispatcher);
  if (agent.constructor?.name !== "Agent") return false;
  // compose() returns a Proxy with another dispatch().
  if (Reflect.get(agent, "dispatch") !== Reflect.get(agent.constructor.prototype as object, "dispatch")) return false;
  const [options, factory] = [fieldOf(agent, "options"), fieldOf(agent, "factory")];
  if (typeof factory !== "function" || !/^defaultFactory\d*$/.test(factory.name)) return false;
  if (typeof options !== "object" || options === null || fieldOf(agent, "maxRedirections")) return false;
  return Object.values(options).every((value) => value === undefined || value === Number.POSITIVE_INFINITY);
}

/** undici 8, which Node.js 26 includes, shows older copies a wrapper of its global dispatcher. */
function unwrapped(dispatcher: object): object {
  const isGlobal = dispatcher === Reflect.get(globalThis, Symbol.for("undici.globalDispatcher.1"));
  if (!isGlobal || dispatcher.constructor?.name !== "Dispatcher1Wrapper") return dispatcher;
  return (Reflect.get(globalThis, Symbol.for("undici.globalDispatcher.2")) as object | undefined) ?? dispatcher;
}

function fieldOf(agent: object, description: string): unknown {
  const key = Object.getOwnPropertySymbols(agent).find((symbol) => symbol.description === description);
  return key && Reflect.get(agent, key);
}
