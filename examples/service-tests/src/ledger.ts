import type { Client, Lease } from "@quorate/core";
import { Mutex } from "@quorate/lock";

/** The service under test. It records entries with unique, consecutive numbers. */
export class Ledger {
  readonly #client: Client;
  readonly #mutex: Mutex;

  constructor(client: Client) {
    this.#client = client;
    this.#mutex = new Mutex(client, "/locks/ledger");
  }

  /** @returns the entry's number */
  book(text: string, options: { readonly signal?: AbortSignal; readonly timeoutMs?: number } = {}): Promise<number> {
    return this.#mutex.run((lease) => this.#append(lease, text), options);
  }

  async entries(): Promise<string[]> {
    await this.#client.sync("/ledger");
    const names = (await this.#client.exists("/ledger")) === undefined ? [] : await this.#client.children("/ledger");
    const entries = names.sort().map((name) => this.#client.get(`/ledger/${name}`));
    return (await Promise.all(entries)).map(({ data }) => String(Buffer.from(data ?? [])));
  }

  async #append(lease: Lease, text: string): Promise<number> {
    const number = (await this.entries()).length + 1;
    const path = `/ledger/${String(number).padStart(6, "0")}`;
    if (number === 1 && (await this.#client.exists("/ledger")) === undefined) await this.#client.create("/ledger");
    // A fenced write: it fails if this process lost the lock without noticing.
    await lease.transaction().create(path, text).commit();
    return number;
  }
}
