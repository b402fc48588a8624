import { networkInterfaces } from "node:os";
import { type Acl, type Client, InvalidArgumentError } from "@quorate/core";
import {
  callOptionNames,
  checkOptions,
  defineCallOptions,
  defineOptions,
  type HealthCheck,
  joinPath,
  type KeepMode,
  type NodeState,
  type OptionNames,
  validatePath,
} from "@quorate/core/internal";
import { type CallOptions, EphemeralNode } from "@quorate/core/recipe";
import { encodeInstance, type PayloadSchema, parseUriSpec, validPayload } from "./entry.ts";
import { type ServiceInstance, type ServiceType, serviceTypes, type UriSpec } from "./service-instance.ts";

const modes: Record<ServiceType, KeepMode> = {
  DYNAMIC: "ephemeral",
  DYNAMIC_SEQUENTIAL: "ephemeral-sequential",
  STATIC: "persistent",
  PERMANENT: "persistent",
};

/**
 * An instance that stays registered as long as this process wants. If the same session comes back after a broken connection, it writes nothing.
 * After a lost session, the next one registers the instance again, once. The same happens if somebody deletes it.
 */
export class Registration<Payload = unknown> implements AsyncDisposable {
  readonly #node: EphemeralNode;
  readonly #options: RegisterOptions<Payload>;
  readonly #onClose: (registration: Registration<Payload>) => void;
  #instance: ServiceInstance<Payload>;

  private constructor(
    node: EphemeralNode,
    instance: ServiceInstance<Payload>,
    options: RegisterOptions<Payload>,
    onClose: (registration: Registration<Payload>) => void,
  ) {
    this.#node = node;
    this.#instance = instance;
    this.#options = options;
    this.#onClose = onClose;
  }

  /** Use `ServiceRegistry.register()`. */
  static async open<Payload>(
    client: Client,
    instance: ServiceInstance<Payload>,
    options: RegisterOptions<Payload>,
    onClose: (registration: Registration<Payload>) => void,
  ): Promise<Registration<Payload>> {
    const { acl, healthCheck, signal, timeoutMs, springCloud } = options;
    const node = await EphemeralNode.keep(client, instance.path, encodeInstance(instance, springCloud), {
      mode: modes[instance.serviceType],
      signal,
      timeoutMs,
      ...(acl !== undefined && { acl }),
      ...(healthCheck !== undefined && { healthCheck }),
    });
    return new Registration(node, instance, options, onClose);
  }

  get name(): string {
    return this.#instance.name;
  }

  get id(): string {
    return this.#instance.id;
  }

  /** The instance as it is registered now, or will be as soon as possible. */
  get instance(): ServiceInstance<Payload> {
    const { state } = this.#node;
    return state.kind === "present" ? { ...this.#instance, path: state.path } : this.#instance;
  }

  /** Whether it is registered now, and if not, the reason. */
  get state(): NodeState {
    return this.#node.state;
  }

  /**
   * Whether it is registered for certain. Looks at the clock itself: it is false from the session's local deadline on, even if the event loop
   * was blocked or the process frozen, and no state has changed yet.
   */
  get isPresent(): boolean {
    return this.#node.isPresent;
  }

  /**
   * Gives the state now and every newer one. A slow reader misses states that newer ones have replaced. Finishes after `closed` or when `signal`
   * aborts.
   */
  states(
    options: { readonly signal?: AbortSignal | undefined } = {},
  ): AsyncIterableIterator<NodeState, void, undefined> {
    return this.#node.states(options);
  }

  /**
   * Changes the entry in place, so that watchers see one update. Details that are not mentioned stay. A port, payload or `uriSpec` with the
   * value undefined is removed. Resolves when the servers have the change. After a timeout or an abort the change remains wanted: without a
   * connection, it is applied as soon as there is one. While a later process owns a `STATIC` or `PERMANENT` entry, it
   * resolves without a write.
   *
   * @throws InvalidArgumentError; InvalidEntryError (the payload does not fit the schema); TooLargeError, NoAuthError: it stays as it was;
   *   TimeoutError, AbortedError; ClosedError
   */
  async update(details: InstanceDetails<Payload>, callOptions: CallOptions = {}): Promise<void> {
    checkOptions(details, detailOptions, { op: "update", path: this.#instance.path });
    checkOptions(callOptions, callOptionNames, { op: "update", path: this.#instance.path });
    const before = this.#instance;
    const { schema, springCloud } = this.#options;
    const changed = changedInstance(before, details, schema, "update");
    const entry = encodeInstance(changed, springCloud);
    this.#instance = changed;
    try {
      await this.#node.set(entry, callOptions);
    } catch (error) {
      if (this.#instance === changed && this.#node.data !== entry) this.#instance = before;
      throw error;
    }
  }

  /** Removes the instance from the registry, whatever its type. Idempotent; never rejects. Waits as `close()` does. */
  unregister(): Promise<void> {
    this.#onClose(this);
    return this.#node.close();
  }

  /**
   * Ends the registration, and removes the instance from the registry unless it is `PERMANENT`. Idempotent; never rejects. Waits for a
   * connection if there is none, at most until the session has ended, which removes a dynamic one too.
   */
  close(): Promise<void> {
    this.#onClose(this);
    return this.#instance.serviceType === "PERMANENT" ? this.#node.leave() : this.#node.close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}

/** The details that may change while an instance is registered. */
export interface InstanceDetails<Payload = unknown> {
  /** A host name or IP address. Default: the address of the interface that reaches the ensemble. */
  readonly address?: string | undefined;
  /** 1 to 65 535. */
  readonly port?: number | undefined;
  /** The TLS port, 1 to 65 535. */
  readonly sslPort?: number | undefined;
  /** Any value that has JSON. */
  readonly payload?: Payload | undefined;
  /** The pattern for the instance's URL, in Curator's notation: `{scheme}://{address}:{port}`. */
  readonly uriSpec?: string | UriSpec | undefined;
  /** Default true. False drains the instance: it stays registered, but is not picked. */
  readonly enabled?: boolean | undefined;
}

const detailNames = {
  address: true,
  port: true,
  sslPort: true,
  payload: true,
  uriSpec: true,
  enabled: true,
} as const;
/** The other fields of an instance, so that callers may pass a discovered one back unchanged. */
const instanceNames = { name: true, id: true, serviceType: true, registrationTimeUTC: true, path: true } as const;
const detailOptions: OptionNames<InstanceDetails & ServiceInstance> = defineOptions({
  ...detailNames,
  ...instanceNames,
});

/** The options of `register()`. The bounds are for the first appearance. */
export interface RegisterOptions<Payload = unknown> extends InstanceDetails<Payload>, CallOptions {
  /** The service's name: one component of a path. */
  readonly name: string;
  /** The instance's id, one component of a path. Default a new UUID. */
  readonly id?: string | undefined;
  /** Default `DYNAMIC`. */
  readonly serviceType?: ServiceType | undefined;
  /** The instance is registered only while this check succeeds: a function alone, or one with its times. Default: always. */
  readonly healthCheck?: HealthCheck | undefined;
  /** A schema that refuses payloads that do not fit. Default the registry's schema. */
  readonly schema?: PayloadSchema<Payload> | undefined;
  /** Whether to write the payload as Spring Cloud's; see the registry's option of this name. Default the registry's. */
  readonly springCloud?: boolean | undefined;
  /** The ACL of the znode. Default the client's `acl` option. */
  readonly acl?: readonly Acl[] | undefined;
}

export const registerOptions: OptionNames<RegisterOptions & ServiceInstance> = defineCallOptions({
  ...detailNames,
  ...instanceNames,
  healthCheck: true,
  springCloud: true,
  schema: true,
  acl: true,
  signal: true,
  timeoutMs: true,
});

export interface NewInstance {
  readonly basePath: string;
  readonly id: string;
  readonly address: string;
  /** Milliseconds since 1970. */
  readonly registrationTimeUTC: number;
}

/** @throws InvalidArgumentError, InvalidEntryError (the payload does not fit the schema) */
export function newInstance<Payload>(options: RegisterOptions<Payload>, made: NewInstance): ServiceInstance<Payload> {
  const { name, serviceType = "DYNAMIC", schema } = options;
  const { basePath, id, address, registrationTimeUTC } = made;
  const servicePath = pathOf(basePath, name, "name");
  const path = pathOf(servicePath, id, "id");
  const refuse = refusal(path);
  if (!serviceTypes.has(serviceType)) refuse("serviceType", serviceType, `one of ${[...serviceTypes].join(", ")}`);
  const blank: ServiceInstance<Payload> = {
    name,
    id,
    address,
    port: undefined,
    sslPort: undefined,
    payload: undefined as Payload,
    registrationTimeUTC,
    serviceType,
    uriSpec: undefined,
    enabled: true,
    path,
  };
  return changedInstance(blank, options, schema, "register");
}

/**
 * Puts these details in place of the instance's own. Details that are not mentioned stay.
 *
 * @throws InvalidArgumentError, InvalidEntryError (the payload does not fit the schema)
 */
function changedInstance<Payload>(
  instance: ServiceInstance<Payload>,
  details: InstanceDetails<Payload>,
  schema: PayloadSchema<Payload> | undefined,
  op: "register" | "update",
): ServiceInstance<Payload> {
  const { path } = instance;
  const refuse = refusal(path);
  const { address = instance.address, enabled = instance.enabled } = details;
  const given = <Key extends "port" | "sslPort" | "payload" | "uriSpec">(key: Key) =>
    Object.hasOwn(details, key) ? details[key] : instance[key];
  const [port, sslPort, payload, uriSpec] = [given("port"), given("sslPort"), given("payload"), given("uriSpec")];
  for (const [key, value] of Object.entries({ port, sslPort })) {
    const isPort = Number.isInteger(value) && (value as number) >= 1 && (value as number) <= 65_535;
    if (value !== undefined && !isPort) refuse(key, value, "a whole number from 1 to 65535");
  }
  if (typeof address !== "string" || address === "") refuse("address", address, "a host name or IP address");
  if (typeof enabled !== "boolean") refuse("enabled", enabled, "a boolean");
  validPayload(payload, schema, { op, path });
  return {
    ...instance,
    address,
    port: port as number | undefined,
    sslPort: sslPort as number | undefined,
    payload: payload as Payload,
    uriSpec: typeof uriSpec === "string" ? parsed(uriSpec, path) : (uriSpec as UriSpec | undefined),
    enabled,
  };
}

/** @throws InvalidArgumentError unless it is one component of a path */
export function pathOf(parent: string, name: string, what: "name" | "id"): string {
  if (typeof name !== "string" || name === "" || name.includes("/")) {
    refusal(parent)(what, name, "one component of a path");
  }
  const path = joinPath(parent, name);
  validatePath(path, "registry");
  return path;
}

function parsed(text: string, path: string): UriSpec {
  try {
    return parseUriSpec(text);
  } catch (cause) {
    throw new InvalidArgumentError("uriSpec has a brace that is not closed", { op: "register", path, cause });
  }
}

function refusal(path: string) {
  return (option: string, value: unknown, wanted: string): never => {
    const shown = typeof value === "string" ? JSON.stringify(value) : String(value);
    throw new InvalidArgumentError(`${option} ${shown} is not ${wanted}`, { op: "register", path });
  };
}

const mapped = /^::ffff:(?=\d+\.)/i;
const loopback = /^(?:127\.|::1$)/;

/**
 * The address at which others can reach this process: that of the interface that reaches the ensemble. If the driver does not know it, the first
 * one that is no loopback, as with Curator. Warns if only this machine can use the address. A tunnel, a proxy or a server on this machine may
 * cause that, and only the application knows where it listens.
 */
export function localAddress({ localAddress: towardsServer, logger }: Client): string {
  const external = externalAddress();
  const address = towardsServer?.replace(mapped, "") ?? external ?? "127.0.0.1";
  if (loopback.test(address)) {
    const other = external === undefined ? "" : `, such as ${external}`;
    logger.warn(`registers ${address}, which other machines cannot reach: give the option address${other}`);
  }
  return address;
}

function externalAddress(): string | undefined {
  const external = Object.values(networkInterfaces())
    .flat()
    .filter((info) => info !== undefined && !info.internal);
  return (external.find((info) => info?.family === "IPv4") ?? external[0])?.address;
}
