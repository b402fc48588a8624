import type { Subscription } from "../watch/subscription.ts";

/** Watches at most one child list at a time. */
export class ListWatch {
  readonly #watch: (path: string) => Subscription;
  readonly #onChange: () => void;
  #list: Subscription | undefined;

  constructor(watch: (path: string) => Subscription, onChange: () => void) {
    this.#watch = watch;
    this.#onChange = onChange;
  }

  get isRetrying(): boolean {
    return this.#list?.isRetrying === true;
  }

  /** @param path undefined to stop watching */
  setPath(path: string | undefined): void {
    if (this.#list?.path === path) return;
    void this.#list?.close();
    this.#list = path === undefined ? undefined : this.#watch(path);
    if (this.#list !== undefined) void this.#read(this.#list);
  }

  async #read(list: Subscription): Promise<void> {
    try {
      await list.ready;
      // Pick up changes made before the watch was armed.
      this.#onChange();
      for await (const _ of list) this.#onChange();
    } catch {
      // The watch was closed, or the ACL forbids listing.
    }
  }
}
