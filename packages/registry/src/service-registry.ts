import { type Client, InvalidArgumentError, type Logger, type RandomSource, systemRandom } from "@quorate/core";
import {
  callOptionNames,
  checkClient,
  checkOptions,
  cleanupTimeoutMs,
  defineCallOptions,
  defineOptions,
  guarded,
  guardedRandom,
  invalidArgument,
  type OptionNames,
  validatePath,
} from "@quorate/core/internal";
import { type CallOptions, withDeadline } from "@quorate/core/recipe";
import { type AvailabilityOptions, checkAvailabilityOptions } from "./availability-options.ts";
import { type EjectionPolicy, resolvedPolicy } from "./ejection.ts";
import type { PayloadSchema } from "./entry.ts";
import { EntryDecoder, type InvalidEntry, instanceIn } from "./entry-decoder.ts";
import { checkFilter, type InstanceFilter } from "./filter.ts";
import { LastInstances } from "./last-instances.ts";
import { openView } from "./open-view.ts";
import {
  localAddress,
  newInstance,
  pathOf,
  type RegisterOptions,
  Registration,
  registerOptions,
} from "./registration.ts";
import { Service } from "./service.ts";
import { ServiceNames } from "./service-names.ts";
import { SharedCaches } from "./shared-caches.ts";
import { roundRobin, type Strategy } from "./strategies.ts";
import { namesSnapshot, type SnapshotSettings, ViewSnapshot } from "./view-snapshot.ts";
import { WarmUp } from "./warm-up.ts";

export interface RegistryOptions<Payload = unknown> {
  /** The parent znode of all services. Default `/services`, as in Spring Cloud. */
  readonly basePath?: string | undefined;
  /**
   * Validates payloads and determines their type. Applies to all services without a schema of their own. Default: no
   * validation.
   */
  readonly schema?: PayloadSchema<Payload> | undefined;
  /**
   * Writes payloads as Spring Cloud Zookeeper's `ZookeeperInstance`, so that Spring reads their fields as `metadata`
   * and skips drained instances. Every Java service that reads such an entry needs that class. Default false: any Java
   * service can read the entries, but not their payloads.
   */
  readonly springCloud?: boolean | undefined;
  /** Called with each invalid entry. Such entries are also logged, and discovery skips them. */
  readonly onInvalid?: ((entry: InvalidEntry) => void) | undefined;
  /** The source of ids and random choices. Default: the system's. */
  readonly random?: RandomSource | undefined;
}

const registryOptions: OptionNames<RegistryOptions> = defineOptions({
  basePath: true,
  schema: true,
  onInvalid: true,
  springCloud: true,
  random: true,
});

/** The options of `discover()`. `signal` and `timeoutMs` apply only to the initial load. */
export interface DiscoverOptions<Payload = unknown> extends CallOptions, AvailabilityOptions {
  /** The strategy of `pick()`. Default `roundRobin()`. */
  readonly strategy?: Strategy<NoInfer<Payload>> | undefined;
  /** Ignores instances that do not pass this filter. Default: no filter. */
  readonly filter?: InstanceFilter<NoInfer<Payload>> | undefined;
  /** Skips entries whose payload fails validation. Default: the registry's schema. */
  readonly schema?: PayloadSchema<Payload> | undefined;
  /** When to eject a failing instance. `false` disables ejection. */
  readonly ejection?: EjectionPolicy | false | undefined;
}

const discoverOptions: OptionNames<DiscoverOptions> = defineCallOptions({
  strategy: true,
  filter: true,
  schema: true,
  ejection: true,
  keepLastMs: true,
  snapshotFile: true,
  snapshotAfterMs: true,
  warmUpMs: true,
  signal: true,
  timeoutMs: true,
});

/**
 * Service registration and discovery, compatible with Apache Curator's ServiceDiscovery. Each instance is a JSON znode
 * at `<basePath>/<name>/<id>`.
 *
 * @example
 * ```ts
 * await using registry = new ServiceRegistry(client);
 * await registry.register({ name: "orders", port: 8080 });
 *
 * const orders = await registry.discover("orders");
 * const response = await orders.run((instance) => fetch(orders.resolve(instance, { path: "orders/1" })));
 * ```
 */
export class ServiceRegistry<Payload = unknown> implements AsyncDisposable {
  readonly basePath: string;
  readonly #client: Client;
  readonly #options: RegistryOptions<Payload>;
  readonly #random: RandomSource;
  readonly #caches: SharedCaches;
  readonly #open = new Set<AsyncDisposable>();
  /**
   * The registered paths. Two registrations of one path in one session would each mistake the other's znode for their
   * own.
   */
  readonly #registered = new Set<string>();

  /** @throws InvalidArgumentError on an invalid path */
  constructor(client: Client, options: RegistryOptions<Payload> = {}) {
    checkClient(client, { op: "new ServiceRegistry" });
    checkOptions(options, registryOptions, { op: "new ServiceRegistry" });
    const { basePath = "/services", random = systemRandom } = options;
    validatePath(basePath, "registry");
    this.basePath = basePath;
    this.#client = client;
    this.#options = options;
    this.#random = guardedRandom(random, client.logger);
    this.#caches = new SharedCaches(client, basePath);
  }

  /** The client's logger. */
  get logger(): Logger {
    return this.#client.logger;
  }

  /**
   * Registers an instance until the registration is closed. Resolves when the entry exists, or when the first health
   * check has failed. Replaces an entry that another session left behind under the same id. Like
   * `EphemeralNode.keep()`, it leaves nothing behind if it rejects.
   *
   * @throws InvalidArgumentError; InvalidEntryError if the payload fails validation; NodeExistsError if a persistent
   *   instance has the id; NoAuthError, TooLargeError and other permanent errors; TimeoutError; AbortedError;
   *   ClosedError
   */
  async register<Own = Payload>(options: RegisterOptions<Own>): Promise<Registration<Own>> {
    checkOptions(options, registerOptions, { op: "register" });
    const { id = this.#random.uuid(), signal, timeoutMs } = options;
    const path = pathOf(pathOf(this.basePath, options.name, "name"), id, "id");
    if (this.#registered.has(path) && options.serviceType !== "DYNAMIC_SEQUENTIAL") {
      const message = `${path} is already registered through this registry: call update() to change it, or close it first`;
      throw new InvalidArgumentError(message, { op: "register", path });
    }
    this.#registered.add(path);
    try {
      const register = (inner: CallOptions) => this.#register({ ...options, id, ...inner });
      const discard = (late: Registration<Own>) => late.unregister();
      return await withDeadline(
        { signal, timeoutMs },
        { op: "register", path },
        register,
        discard,
        cleanupTimeoutMs(this.#client),
      );
    } catch (error) {
      this.#registered.delete(path);
      throw error;
    }
  }

  /**
   * Discovers a service, and resolves when all its instances have loaded. A service that does not exist yet starts
   * empty and fills as instances register. While no server is reachable, the call waits, unless it has a usable
   * `snapshotFile`.
   *
   * @throws InvalidArgumentError; NoAuthError without read permission for the service; TimeoutError; AbortedError;
   *   ClosedError
   */
  discover<Own>(
    name: string,
    options: DiscoverOptions<Own> & { readonly schema: PayloadSchema<Own> },
  ): Promise<Service<Own>>;
  discover(name: string, options?: DiscoverOptions<Payload>): Promise<Service<Payload>>;
  /** Discovers a service with an unchecked payload type. */
  discover<Own>(name: string, options?: DiscoverOptions<Own>): Promise<Service<Own>>;
  async discover<Own>(name: string, options: DiscoverOptions<Own> = {}): Promise<Service<Own>> {
    const path = pathOf(this.basePath, name, "name");
    checkOptions(options, discoverOptions, { op: "discover", path });
    const { strategy = roundRobin(), filter, ejection = {}, signal, timeoutMs } = options;
    if (typeof strategy !== "function") {
      throw invalidArgument("strategy", "a function", strategy, { op: "discover", path });
    }
    checkFilter(filter, "discover");
    const policy = ejection === false ? undefined : resolvedPolicy(ejection);
    const context = { op: "discover", path };
    const { keepLastMs, warmUpMs, snapshot: settings } = checkAvailabilityOptions(options, context);
    const { logger } = this.#client;
    const entries = new EntryDecoder<Own>({
      schema: this.#schemaOr(options.schema),
      filter,
      onInvalid: (entry) => {
        logger.warn(`skipping the invalid entry ${entry.path}`, { error: entry.error });
        const { onInvalid } = this.#options;
        guarded(
          logger,
          "onInvalid",
          () => onInvalid?.(entry),
          () => undefined,
        );
      },
    });
    const last = keepLastMs === 0 ? undefined : new LastInstances(keepLastMs, (node) => instanceIn(entries.of(node)));
    const snapshot = settings && new ViewSnapshot(settings, "service", path, logger);
    const open = (inner: CallOptions) => this.#caches.open(path, true, inner, context);
    const shared = await openView({ open, last, snapshot, logger, signal, timeoutMs }, context);
    const service = new Service<Own>({
      name,
      path,
      shared,
      entries,
      strategy,
      ejection: policy,
      warmUp: warmUpMs === 0 ? undefined : new WarmUp(warmUpMs),
      snapshot,
      random: this.#random,
      logger,
      onClose: (closed) => this.#open.delete(closed),
    });
    this.#open.add(service);
    return service;
  }

  /**
   * Returns a live list of all service names, once it has loaded.
   *
   * @throws NoAuthError without read permission for the base path; TimeoutError; AbortedError; ClosedError
   */
  async services(options: CallOptions = {}): Promise<ServiceNames> {
    const { basePath: path, logger } = this;
    const context = { op: "services", path };
    checkOptions(options, callOptionNames, context);
    const { signal, timeoutMs } = options;
    const settings = (options as { readonly [namesSnapshot]?: SnapshotSettings })[namesSnapshot];
    const snapshot = settings && new ViewSnapshot(settings, "names", path, logger);
    const open = (inner: CallOptions) => this.#caches.open(path, false, inner, context);
    const shared = await openView({ open, last: undefined, snapshot, logger, signal, timeoutMs }, context);
    const names = new ServiceNames(shared, (closed) => this.#open.delete(closed));
    this.#open.add(names);
    return names;
  }

  /** Closes all registrations, services and name lists of this registry. Idempotent; never rejects. */
  async close(): Promise<void> {
    const open = [...this.#open];
    this.#open.clear();
    await Promise.all(open.map((each) => each[Symbol.asyncDispose]()));
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #register<Own>(options: RegisterOptions<Own> & { readonly id: string }): Promise<Registration<Own>> {
    const { id, signal } = options;
    const schema = this.#schemaOr(options.schema);
    const address = options.address ?? (await this.#ownAddress({ signal }));
    // oxlint-disable-next-line no-restricted-globals -- Curator's entries store the wall-clock time
    const fields = { basePath: this.basePath, id, address, registrationTimeUTC: Date.now() };
    const instance = newInstance({ ...options, schema }, fields);
    const { springCloud = this.#options.springCloud } = options;
    const resolved = { ...options, schema, springCloud, timeoutMs: undefined };
    const registration = await Registration.open(this.#client, instance, resolved, (closed) => {
      this.#open.delete(closed);
      this.#registered.delete(instance.path);
    });
    this.#open.add(registration);
    return registration;
  }

  async #ownAddress(options: CallOptions): Promise<string> {
    await this.#client.whenConnected(options);
    return localAddress(this.#client);
  }

  /**
   * Falls back to the registry's schema. The cast is safe, because `Own` is the registry's payload type if the call has
   * no schema.
   */
  #schemaOr<Own>(schema: PayloadSchema<Own> | undefined): PayloadSchema<Own> | undefined {
    return schema ?? (this.#options.schema as PayloadSchema<Own> | undefined);
  }
}
