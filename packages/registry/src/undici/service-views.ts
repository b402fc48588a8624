import { inBackground, timers } from "@quorate/core/internal";
import type { Service } from "../discovery/service.ts";
import type { ServiceInstance } from "../entry/service-instance.ts";

/** The limit on idle views without instances. Callers can request any number of names that do not exist. */
const maxEmptyViews = 64;
/** The limit on idle views with instances. Stale views are spared, because they could not be discovered again. */
const maxIdleViews = 512;
/** A lower limit, which also spares the views that were used within `minIdleMs`. */
const keptIdleViews = 128;
const minIdleMs = 60_000;

export interface ServiceViewsOptions {
  discover(name: string, signal: AbortSignal): Promise<Service>;
  /** Called when an instance is removed, or updated to `successor`. */
  onReplaced(instance: ServiceInstance, successor: ServiceInstance | undefined): void;
  /** Called when a service no longer has a view. */
  onDropped(name: string): void;
}

interface View {
  readonly name: string;
  readonly opening: Promise<Service>;
  readonly stop: AbortController;
  service: Service | undefined;
  users: number;
  idleSince: number;
}

/** Keeps the views of one request open, from its dispatch until it ends. */
export class ViewHold {
  #releases: (() => void)[] | undefined = [];

  /** Calls `release` immediately if the request has already ended. */
  add(release: () => void): void {
    if (this.#releases === undefined) release();
    else this.#releases.push(release);
  }

  /** Idempotent. */
  release(): void {
    const releases = this.#releases ?? [];
    this.#releases = undefined;
    for (const release of releases) release();
  }
}

/**
 * The services that requests go to. Each is discovered at its first request, and may be closed while it is idle, to
 * limit memory.
 */
export class ServiceViews {
  readonly #options: ServiceViewsOptions;
  readonly #views = new Map<string, View>();
  /** The views that no request holds, least recently used first. `#empty` had no instance when they became idle. */
  readonly #idle = new Set<View>();
  readonly #empty = new Set<View>();
  readonly #closing = new Set<Promise<void>>();
  #timer: ReturnType<typeof setTimeout> | undefined;

  constructor(options: ServiceViewsOptions) {
    this.#options = options;
  }

  /**
   * Returns synchronously if the service is already discovered. Rejects with the errors of `discover()`, and the next
   * request retries.
   */
  of(name: string, hold: ViewHold): Service | Promise<Service> {
    const view = this.#views.get(name) ?? this.#open(name);
    view.users++;
    this.#idle.delete(view);
    this.#empty.delete(view);
    hold.add(() => this.#release(view));
    return view.service ?? view.opening;
  }

  /** Aborts discoveries in flight. */
  async close(): Promise<void> {
    timers.clearTimeout(this.#timer);
    for (const view of this.#views.values()) this.#drop(view);
    await Promise.all(this.#closing);
  }

  #open(name: string): View {
    const stop = new AbortController();
    const opening = this.#options.discover(name, stop.signal);
    const view: View = { name, opening, stop, service: undefined, users: 0, idleSince: 0 };
    this.#views.set(name, view);
    opening.then(
      (service) => {
        view.service = service;
        // The service itself logs a failure of its watch.
        inBackground(() => this.#reportChanges(service)).catch(() => {});
      },
      () => this.#drop(view),
    );
    return view;
  }

  async #reportChanges(service: Service): Promise<void> {
    for await (const change of service.watch()) {
      if (change.type === "removed") this.#options.onReplaced(change.instance, undefined);
      else if (change.type === "updated") this.#options.onReplaced(change.before, change.instance);
    }
  }

  #release(view: View): void {
    if (--view.users > 0 || this.#views.get(view.name) !== view) return;
    view.idleSince = timers.performance.now();
    (hasInstances(view) ? this.#idle : this.#empty).add(view);
    for (const oldest of this.#empty) {
      if (this.#empty.size <= maxEmptyViews) break;
      this.#empty.delete(oldest);
      if (hasInstances(oldest)) this.#idle.add(oldest);
      else this.#drop(oldest);
    }
    this.#trim(maxIdleViews, view.idleSince);
    this.#scheduleSweep();
  }

  #scheduleSweep(): void {
    if (this.#idle.size <= keptIdleViews || this.#timer !== undefined) return;
    this.#timer = inBackground(() => timers.setTimeout(() => this.#sweep(), minIdleMs));
    this.#timer.unref();
  }

  #sweep(): void {
    this.#timer = undefined;
    this.#trim(keptIdleViews, timers.performance.now() - minIdleMs);
    this.#scheduleSweep();
  }

  /** Drops the idle views above `limit` that were last used at `cutoff` or earlier. */
  #trim(limit: number, cutoff: number): void {
    for (const view of this.#idle) {
      if (this.#idle.size <= limit) break;
      const isFallback = view.service?.stale === true && !view.service.closed;
      if (view.idleSince <= cutoff && !isFallback) this.#drop(view);
    }
  }

  #drop(view: View): void {
    if (this.#views.get(view.name) !== view) return;
    this.#views.delete(view.name);
    this.#idle.delete(view);
    this.#empty.delete(view);
    this.#options.onDropped(view.name);
    view.stop.abort();
    const closing: Promise<void> = view.opening
      .then((service) => service.close())
      .catch(() => {})
      .then(() => void this.#closing.delete(closing));
    this.#closing.add(closing);
  }
}

function hasInstances({ service }: View): boolean {
  return service !== undefined && service.instances.length > 0;
}
