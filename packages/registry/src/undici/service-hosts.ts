import { ClosedError, InvalidArgumentError, type Logger, NoAuthError } from "@quorate/core";
import type { CallOptions } from "@quorate/core/recipe";
import { AmbiguousNameError } from "../entry.ts";
import type { Service } from "../service.ts";
import type { ServiceNames } from "../service-names.ts";
import type { DiscoverOptions, ServiceRegistry } from "../service-registry.ts";

export interface HostOptions extends Pick<DiscoverOptions, "strategy" | "filter" | "ejection" | "timeoutMs"> {
  /** The end of hosts that stand for services. The part before it is the service's name. Default `.service`. */
  readonly suffix?: string | undefined;
  /**
   * Names of services by their host, without the suffix. Use it for a name that no host can have, such as one with a space, and for one of
   * several names that differ only in case. Default: every service has the host of its own name.
   */
  readonly names?: Readonly<Record<string, string>> | undefined;
}

const discoverTimeoutMs = 10_000;

/**
 * Finds services by the hosts of URLs. URLs keep little of a name: `http://Orders.service` and `http://orders.service` are the same, and
 * characters outside ASCII become Punycode. So the key of a service is the host that a URL makes of its name.
 */
export class ServiceHosts {
  readonly #registry: ServiceRegistry;
  readonly #logger: Logger;
  readonly #closing = new AbortController();
  readonly #bounds: CallOptions;
  readonly #suffix: string;
  readonly #given = new Map<string, string>();
  readonly #views: ServiceViews;
  readonly #warned = new Set<string>();
  #opening: Promise<void> | undefined;
  #names: NamesByHost | undefined;

  /** @throws InvalidArgumentError */
  constructor(registry: ServiceRegistry, options: HostOptions, op: string) {
    const { strategy, filter, ejection, timeoutMs = discoverTimeoutMs, suffix = ".service", names = {} } = options;
    this.#registry = registry;
    this.#logger = registry.logger;
    this.#bounds = { timeoutMs, signal: this.#closing.signal };
    this.#suffix = hostName(`a${suffix}`)?.slice(1) ?? refuse(`suffix ${JSON.stringify(suffix)} ends no host`, op);
    this.#views = new ServiceViews(registry, { strategy, filter, ejection, ...this.#bounds });
    for (const [host, name] of Object.entries(names)) {
      const written = hostName(host + this.#suffix) ?? refuse(`names: ${JSON.stringify(host)} is no host`, op);
      if (typeof name !== "string" || name === "") refuse(`names: ${JSON.stringify(host)} has no name`, op);
      this.#given.set(written, name);
    }
  }

  /** Whether this host, in the form of a URL, stands for a service. */
  has(host: string): boolean {
    return host.endsWith(this.#suffix) && host.length > this.#suffix.length;
  }

  /** Answers at once if the service is discovered already. Rejects as `discover()` does, with AmbiguousNameError, and with ClosedError. */
  at(host: string): Service | Promise<Service> {
    if (this.#closing.signal.aborted)
      return Promise.reject(new ClosedError("requests to services were closed", { op: "dispatch" }));
    const given = this.#given.get(host);
    if (given !== undefined) return this.#views.of(given);
    if (this.#names === undefined) return this.#open().then(() => this.at(host));
    return this.#among(this.#names.at(host), host);
  }

  /** Aborts discoveries in flight, so it needs no server. */
  async close(): Promise<void> {
    this.#closing.abort();
    await this.#opening?.catch(() => undefined);
    await Promise.all([this.#names?.close(), this.#views.close()]);
  }

  /** Rejects as `services()` does; the next request tries again. */
  #open(): Promise<void> {
    this.#opening ??= NamesByHost.open(this.#registry, this.#suffix, this.#bounds).then(
      (names) => {
        this.#names = names;
      },
      (error: unknown) => {
        this.#opening = undefined;
        throw error;
      },
    );
    return this.#opening;
  }

  /** Chooses among the services with these names. If none is registered yet, the host is the only known name. */
  #among(names: readonly string[], host: string): Service | Promise<Service> {
    const own = host.slice(0, host.length - this.#suffix.length);
    const [name = own, ...others] = names;
    if (others.length === 0) return this.#views.of(name);
    return Promise.all(names.map(async (each) => this.#views.of(each))).then((services) => this.#chosen(services, own));
  }

  /** Chooses the service that has instances. The directory of a service that went stays for a while, and must not make the host ambiguous. */
  #chosen(services: readonly Service[], own: string): Service {
    const [first, ...others] = services.filter(({ instances }) => instances.length > 0);
    if (first === undefined) return services[0] as Service;
    if (others.length === 0) return first;
    const names = [first, ...others].map(({ name }) => JSON.stringify(name)).join(" and ");
    const same = `the services ${names} are one host, ${own}${this.#suffix}`;
    const exact = [first, ...others].find(({ name }) => name === own);
    if (exact === undefined) throw new AmbiguousNameError(`${same}: say by the option names which is meant`);
    if (!this.#warned.has(own)) this.#logger.warn(`${same}: requests go to ${JSON.stringify(own)}`);
    this.#warned.add(own);
    return exact;
  }
}

function refuse(message: string, op: string): never {
  throw new InvalidArgumentError(message, { op });
}

/** The names of all services by the hosts that URLs make of them, always current. */
export class NamesByHost {
  readonly #suffix: string;
  readonly #names: ServiceNames | undefined;
  readonly #byHost = new Map<string, Set<string>>();

  private constructor(names: ServiceNames | undefined, suffix: string) {
    this.#names = names;
    this.#suffix = suffix;
  }

  /** It knows no names if this client may not list them. Otherwise rejects as `services()` does. */
  static async open(registry: ServiceRegistry, suffix: string, callOptions: CallOptions): Promise<NamesByHost> {
    const names = await registry.services(callOptions).catch((error: unknown) => {
      if (!(error instanceof NoAuthError)) throw error;
      const { logger, basePath } = registry;
      logger.warn(`${basePath} may not be listed: services are found only by names that are hosts as they stand`);
      return undefined;
    });
    const byHost = new NamesByHost(names, suffix);
    if (names !== undefined) await byHost.#follow(names, registry);
    return byHost;
  }

  /** The services that this host stands for. There are several if URLs keep no difference between their names. */
  at(host: string): readonly string[] {
    return [...(this.#byHost.get(host) ?? [])];
  }

  async close(): Promise<void> {
    await this.#names?.close();
  }

  /** Resolves when the names of the first view are in place. */
  async #follow(names: ServiceNames, { logger, basePath }: ServiceRegistry): Promise<void> {
    const changes = names.watch();
    const first = await changes.next();
    if (first.done !== true && first.value.type === "snapshot") for (const name of first.value.names) this.#add(name);
    const goOn = async (): Promise<void> => {
      for await (const change of changes) {
        if (change.type === "added") this.#add(change.name);
        else if (change.type === "removed") this.#remove(change.name);
      }
    };
    goOn().catch((error: unknown) => logger.error(`${basePath} is not followed any more`, { error }));
  }

  #add(name: string): void {
    const host = hostName(name + this.#suffix);
    if (host === undefined) return;
    const there = this.#byHost.get(host);
    if (there === undefined) this.#byHost.set(host, new Set([name]));
    else there.add(name);
  }

  #remove(name: string): void {
    const host = hostName(name + this.#suffix);
    if (host === undefined) return;
    const there = this.#byHost.get(host);
    there?.delete(name);
    if (there?.size === 0) this.#byHost.delete(host);
  }
}

/** These characters end a host in a URL, or come before one. A name with one of them would be read as something else. */
const delimiters = /[/\\?#@:]/;

/**
 * The host of a URL that has `text` in its place: in lower case, with Punycode for characters outside ASCII. Undefined if no host can have this
 * text.
 */
function hostName(text: string): string | undefined {
  if (delimiters.test(text)) return undefined;
  try {
    return new URL(`http://${text}`).hostname;
  } catch {
    return undefined;
  }
}

interface View {
  readonly opening: Promise<Service>;
  service: Service | undefined;
}

/** The services that requests go to. Each is discovered at its first request. */
export class ServiceViews {
  readonly #registry: ServiceRegistry;
  readonly #options: DiscoverOptions;
  readonly #views = new Map<string, View>();

  constructor(registry: ServiceRegistry, options: DiscoverOptions) {
    this.#registry = registry;
    this.#options = options;
  }

  /** Answers at once if the service is discovered already. Rejects as `discover()` does; the next request tries again. */
  of(name: string): Service | Promise<Service> {
    const view = this.#views.get(name) ?? this.#open(name);
    return view.service ?? view.opening;
  }

  async close(): Promise<void> {
    const views = [...this.#views.values()];
    this.#views.clear();
    await Promise.all(
      views.map(({ opening }) =>
        opening.then(
          (service) => service.close(),
          () => {},
        ),
      ),
    );
  }

  #open(name: string): View {
    const opening = this.#registry.discover(name, this.#options);
    const view: View = { opening, service: undefined };
    this.#views.set(name, view);
    opening.then(
      (service) => {
        view.service = service;
      },
      () => {
        if (this.#views.get(name) === view) this.#views.delete(name);
      },
    );
    return view;
  }
}
