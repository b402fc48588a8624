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
  type OptionNames,
  validatePath,
} from "@quorate/core/internal";
import { type CallOptions, withDeadline } from "@quorate/core/recipe";
import type { PayloadSchema } from "./entry.ts";
import { checkFilter, type EjectionPolicy, type InstanceFilter, resolvedPolicy } from "./picker.ts";
import {
  localAddress,
  newInstance,
  pathOf,
  type RegisterOptions,
  Registration,
  registerOptions,
} from "./registration.ts";
import { Entries, type InvalidEntry, Service, SharedCaches } from "./service.ts";
import { ServiceNames } from "./service-names.ts";
import { roundRobin, type Strategy } from "./strategies.ts";

export interface RegistryOptions<Payload = unknown> {
  /** The path of the services. Default `/services`, as with Spring Cloud. */
  readonly basePath?: string | undefined;
  /** The schema of payloads, which also gives their type. It applies to all services without a schema of their own. Default: any payload. */
  readonly schema?: PayloadSchema<Payload> | undefined;
  /**
   * Whether instances register here for callers of Spring Cloud Zookeeper. Their payloads are then written as its `ZookeeperInstance`, so that
   * it reads their fields as `metadata`, and leaves out drained instances. Every Java service that reads such an entry needs Spring's class.
   * Default false: every Java service can read the entries, without the payload.
   */
  readonly springCloud?: boolean | undefined;
  /** Called with every entry that is invalid and therefore left out. Such entries are logged, too. */
  readonly onInvalid?: ((entry: InvalidEntry) => void) | undefined;
  /** The source of ids and of random choices. Default the system's. */
  readonly random?: RandomSource | undefined;
}

const registryOptions: OptionNames<RegistryOptions> = defineOptions({
  basePath: true,
  schema: true,
  onInvalid: true,
  springCloud: true,
  random: true,
});

/** The options of `discover()`. The bounds are for the first full view. */
export interface DiscoverOptions<Payload = unknown> extends CallOptions {
  /** The strategy of `pick()`. Default `roundRobin()`. */
  readonly strategy?: Strategy<NoInfer<Payload>> | undefined;
  /** Only instances that pass this filter count at all. Default: all. */
  readonly filter?: InstanceFilter<NoInfer<Payload>> | undefined;
  /** Leaves out entries whose payload does not fit. Default the registry's schema. */
  readonly schema?: PayloadSchema<Payload> | undefined;
  /** The rules for ejecting an instance that fails its callers; `false` for never. */
  readonly ejection?: EjectionPolicy | false | undefined;
}

const discoverOptions: OptionNames<DiscoverOptions> = defineCallOptions({
  strategy: true,
  filter: true,
  schema: true,
  ejection: true,
  signal: true,
  timeoutMs: true,
});

/** A catalogue of services, in the layout and the JSON of Apache Curator's ServiceDiscovery: `<basePath>/<name>/<id>`. */
export class ServiceRegistry<Payload = unknown> implements AsyncDisposable {
  readonly basePath: string;
  readonly #client: Client;
  readonly #options: RegistryOptions<Payload>;
  readonly #random: RandomSource;
  readonly #caches: SharedCaches;
  readonly #open = new Set<AsyncDisposable>();
  /** The registered paths. Two registrations of one session under one path would take each other's znode for their own. */
  readonly #registered = new Set<string>();

  /** @throws InvalidArgumentError on a bad path */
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
   * Registers an instance, for as long as the registration is open. Resolves when it is registered, or when the health check holds it back.
   * Replaces an instance that another session left behind under the same id. If the call rejects, nothing is left, as with
   * `EphemeralNode.keep()`.
   *
   * @throws InvalidArgumentError; InvalidEntryError (the payload does not fit the schema); NodeExistsError if a persistent instance has the id;
   *   NoAuthError, TooLargeError and other refusals that will not pass; TimeoutError, AbortedError by the bounds; ClosedError
   */
  async register<Own = Payload>(options: RegisterOptions<Own>): Promise<Registration<Own>> {
    checkOptions(options, registerOptions, { op: "register" });
    const { id = this.#random.uuid(), signal, timeoutMs } = options;
    const path = pathOf(pathOf(this.basePath, options.name, "name"), id, "id");
    if (this.#registered.has(path) && options.serviceType !== "DYNAMIC_SEQUENTIAL") {
      const message = `${path} is registered here already: change it with update(), or close it first`;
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
   * Discovers a service. Resolves with the first full view. A service that does not exist yet is empty, and fills when instances come. Waits
   * while no server can be reached.
   *
   * @throws InvalidArgumentError; NoAuthError if the service may not be read; TimeoutError, AbortedError by the bounds; ClosedError
   */
  discover<Own>(
    name: string,
    options: DiscoverOptions<Own> & { readonly schema: PayloadSchema<Own> },
  ): Promise<Service<Own>>;
  discover(name: string, options?: DiscoverOptions<Payload>): Promise<Service<Payload>>;
  /** Discovers a service with a payload type that nothing checks. */
  discover<Own>(name: string, options?: DiscoverOptions<Own>): Promise<Service<Own>>;
  async discover<Own>(name: string, options: DiscoverOptions<Own> = {}): Promise<Service<Own>> {
    const path = pathOf(this.basePath, name, "name");
    checkOptions(options, discoverOptions, { op: "discover", path });
    const { strategy = roundRobin(), filter, ejection = {}, signal, timeoutMs } = options;
    if (typeof strategy !== "function") {
      throw new InvalidArgumentError("strategy is not a function", { op: "discover", path });
    }
    checkFilter(filter, "discover");
    const policy = ejection === false ? undefined : resolvedPolicy(ejection);
    const { logger } = this.#client;
    const entries = new Entries<Own>({
      schema: this.#schemaOr(options.schema),
      filter,
      onInvalid: (entry) => {
        logger.warn(`${entry.path} is passed over`, { error: entry.error });
        const { onInvalid } = this.#options;
        guarded(
          logger,
          "onInvalid",
          () => onInvalid?.(entry),
          () => undefined,
        );
      },
    });
    const shared = await this.#caches.open(path, true, { signal, timeoutMs }, { op: "discover", path });
    const service = new Service<Own>({
      name,
      path,
      shared,
      entries,
      strategy,
      ejection: policy,
      random: this.#random,
      logger,
      onClose: (closed) => this.#open.delete(closed),
    });
    this.#open.add(service);
    return service;
  }

  /**
   * The names of all services. Resolves with the first full view.
   *
   * @throws NoAuthError if the base path may not be read; TimeoutError, AbortedError by the bounds; ClosedError
   */
  async services(callOptions: CallOptions = {}): Promise<ServiceNames> {
    const { basePath: path } = this;
    const shared = await this.#caches.open(path, false, callOptions, {
      op: "services",
      path,
      options: callOptionNames,
    });
    const names = new ServiceNames(shared, (closed) => this.#open.delete(closed));
    this.#open.add(names);
    return names;
  }

  /** Closes everything that was opened here: registrations, discovered services, names. Idempotent; never rejects. */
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
    // oxlint-disable-next-line no-restricted-globals -- the time of day is what Curator's entries tell people
    const made = { basePath: this.basePath, id, address, registrationTimeUTC: Date.now() };
    const instance = newInstance({ ...options, schema }, made);
    const { springCloud = this.#options.springCloud } = options;
    const bounded = { ...options, schema, springCloud, timeoutMs: undefined };
    const registration = await Registration.open(this.#client, instance, bounded, (closed) => {
      this.#open.delete(closed);
      this.#registered.delete(instance.path);
    });
    this.#open.add(registration);
    return registration;
  }

  async #ownAddress(callOptions: CallOptions): Promise<string> {
    await this.#client.whenConnected(callOptions);
    return localAddress(this.#client);
  }

  /** The registry's own schema is for its type of payload. `Own` is that type if the call gives no schema. */
  #schemaOr<Own>(schema: PayloadSchema<Own> | undefined): PayloadSchema<Own> | undefined {
    return schema ?? (this.#options.schema as PayloadSchema<Own> | undefined);
  }
}
