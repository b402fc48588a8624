import type { Client, Data, Session } from "@quorate/core";
import { type DataAdapter, drainOf } from "@quorate/core/internal";
import { decodeInstance, enabledFieldOf, encodeInstance, entryWithEnabled } from "../entry/entry.ts";
import { isOutOfService } from "../entry/java-payload.ts";
import type { ServiceInstance } from "../entry/service-instance.ts";

/** The details that the application has set. */
export interface Registered<Payload = unknown> {
  /** The instance as it was encoded. The adapter has the current `enabled`. */
  readonly instance: ServiceInstance<Payload>;
  readonly hasDefaultAddress: boolean;
}

interface Revision extends Registered {
  /**
   * Shared by all revisions since the application last set `enabled`. An operator changes the setting of the stored
   * revision, and so that of pending updates, except for those that set `enabled` themselves.
   */
  readonly setting: { enabled: boolean };
}

interface EntryAdapterOptions {
  readonly springCloud: boolean | undefined;
  readonly guard: DataAdapter | undefined;
  beforeCreate(): void;
}

/**
 * Decides `enabled` at the moment of each write of a registration: false after `client.drain()`, and otherwise the
 * value that the application or an operator has set last.
 */
export class EntryAdapter implements DataAdapter {
  readonly #client: Client;
  readonly #options: EntryAdapterOptions;
  readonly #revisions = new WeakMap<Buffer, Revision>();
  /** Whether the application has used its payload to go out of service. That status is not an operator's change. */
  #hasOwnStatus = false;
  #rewrite: () => void = () => {};

  constructor(client: Client, options: EntryAdapterOptions) {
    this.#client = client;
    this.#options = options;
  }

  /**
   * Returns the data for the kept node.
   *
   * @param previous the node's data, if the new data inherits `enabled` from it
   * @throws InvalidArgumentError
   */
  encode({ instance, hasDefaultAddress }: Registered, op: "register" | "update", previous?: Data): Data {
    const { enabled, payload } = instance;
    const data = Buffer.from(encodeInstance(instance, this.#options.springCloud, op));
    const setting = previous === undefined ? { enabled } : this.#revisionOf(previous).setting;
    this.#revisions.set(data, { instance, hasDefaultAddress, setting });
    // With `springCloud`, the fields of a payload become its metadata.
    this.#hasOwnStatus ||= isOutOfService(payload) || isOutOfService({ metadata: payload });
    return data;
  }

  registeredIn(data: Data): Registered {
    return this.#revisionOf(data);
  }

  isEnabled(data: Data): boolean {
    return this.#revisionOf(data).setting.enabled;
  }

  async prepare(session: Session): Promise<void> {
    await this.#options.guard?.prepare(session);
    this.#options.beforeCreate();
  }

  adapt(data: Data): Data {
    const { instance, setting } = this.#revisionOf(data);
    const enabled = setting.enabled && !drainOf(this.#client).signal.aborted;
    const bytes = data as Buffer;
    const entry = enabled === instance.enabled ? bytes.toString() : entryWithEnabled(instance.path, bytes, enabled);
    return this.#options.guard?.adapt(entry) ?? entry;
  }

  watch(onChange: () => void): () => void {
    this.#rewrite = onChange;
    return this.#options.guard?.watch(onChange) ?? (() => {});
  }

  onEdit(stored: Uint8Array | null, written: Data): void {
    const { instance, setting } = this.#revisionOf(written);
    const enabled = this.#enabledIn(stored, instance);
    if (enabled === true && drainOf(this.#client).signal.aborted) this.#rewrite();
    else setting.enabled = enabled ?? setting.enabled;
  }

  /** Returns undefined unless the data is a valid entry of this registration. */
  #enabledIn(stored: Uint8Array | null, own: ServiceInstance): boolean | undefined {
    try {
      const { enabled, registrationTimeUTC } = decodeInstance(own.path, stored);
      // Another registration with the same id can overwrite the entry: one of Curator, or of the same session.
      if (registrationTimeUTC !== own.registrationTimeUTC) return undefined;
      return this.#hasOwnStatus ? enabledFieldOf(own.path, stored) : enabled;
    } catch {
      return undefined;
    }
  }

  #revisionOf(data: Data): Revision {
    return this.#revisions.get(data as Buffer) as Revision;
  }
}
