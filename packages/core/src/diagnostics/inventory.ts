/**
 * What a subscriber of the diagnostics channels has missed if it starts late: the open clients, the leases that they
 * hold, and the chroot of a recipe. Only a client has a weak reference. Its leases are found through its session, which
 * refers to them anyway, so nothing here keeps an object alive.
 *
 * @module
 */
import { sharedState } from "../runtime/realm.ts";
import { coreOf, type Session } from "../session/session.ts";
import { isSimulated } from "../time/simulation-scope.ts";
import type { LeasedResource } from "./tracing.ts";

/** A lease that has neither been released nor lost. */
export interface HeldLease extends LeasedResource {
  readonly lease: object;
  /** As in `LeaseTrace`. */
  readonly chroot: string | undefined;
  readonly ageMs: number;
}

interface Acquisition {
  readonly resource: LeasedResource;
  /** On the session's clock. */
  readonly atMs: number;
}

const inventory = sharedState("inventory", () => {
  const clients = new Set<WeakRef<object>>();
  return {
    clients,
    collected: new FinalizationRegistry<WeakRef<object>>((ref) => void clients.delete(ref)),
    sessions: new WeakMap<object, Session>(),
    leases: new WeakMap<Session, Map<object, Acquisition>>(),
    recipes: new WeakMap<object, object>(),
  };
});

/**
 * A simulated client is left out, because it belongs to another process than the rest of its thread.
 *
 * @returns a function that removes the client
 */
export function recordClient(client: object): () => void {
  if (isSimulated()) return () => {};
  const ref = new WeakRef(client);
  inventory.clients.add(ref);
  inventory.collected.register(client, ref);
  return () => void inventory.clients.delete(ref);
}

/** The leases of an earlier session have ended with it. */
export function recordSession(client: object, session: Session): void {
  inventory.sessions.set(client, session);
}

export function openClients(): object[] {
  return isSimulated() ? [] : [...inventory.clients].flatMap((ref) => ref.deref() ?? []);
}

/** The leases of a session, oldest first. Each lease adds and removes itself. */
export function acquisitionsOf(session: Session): Map<object, Acquisition> {
  let leases = inventory.leases.get(session);
  if (leases === undefined) inventory.leases.set(session, (leases = new Map()));
  return leases;
}

export function heldLeases(): HeldLease[] {
  return openClients().flatMap((client) => {
    const session = inventory.sessions.get(client);
    if (session === undefined) return [];
    const { nowMs } = coreOf(session);
    const chroot = session.chroot.prefix || undefined;
    return Array.from(acquisitionsOf(session), ([lease, { resource, atMs }]) => ({
      lease,
      kind: resource.kind,
      path: resource.path,
      chroot,
      ageMs: nowMs - atMs,
    }));
  });
}

/** For a recipe that metrics can observe. */
export function recordRecipe(recipe: object, client: object): void {
  inventory.recipes.set(recipe, client);
}

/** Undefined unless the object was passed to `recordRecipe()`. */
export function clientOfRecipe(recipe: object): object | undefined {
  return inventory.recipes.get(recipe);
}
