import { type Logger } from "@quorate/core";
import { type ConfigFormat } from "../config-format.ts";
import { DecodingWarner } from "../live/decoding-warner.ts";
import { type InvalidConfig, warnOfInvalid } from "../live/events.ts";
import { type SnapshotNode } from "../live/snapshot.ts";

const maxInvalidWarningsOfOpen = 10;

/** Logs the problems of a collection's children. During `open()` it logs only a few, because all may have the same. */
export class CollectionWarner {
  readonly #logger: Logger;
  readonly #decodingWarner: DecodingWarner;
  /** The znodes that `open()` has decoded. `DecodingWarner` limits the warnings of one call. */
  readonly #firstNodes: SnapshotNode[] = [];
  #invalidCount = 0;
  #isOpen = false;

  constructor(logger: Logger, format: ConfigFormat<unknown>) {
    this.#logger = logger;
    this.#decodingWarner = new DecodingWarner(logger, format);
  }

  onDecoded(nodes: readonly SnapshotNode[]): void {
    if (this.#isOpen) this.#decodingWarner.check(nodes);
    else this.#firstNodes.push(...nodes);
  }

  onInvalid(path: string, invalid: InvalidConfig): void {
    this.#invalidCount++;
    if (this.#isOpen || this.#invalidCount <= maxInvalidWarningsOfOpen) warnOfInvalid(this.#logger, path, invalid);
  }

  onOpened(root: string, unreadableCount: number): void {
    this.#isOpen = true;
    const nodes = this.#firstNodes.splice(0);
    this.#decodingWarner.check(nodes);
    if (nodes.length + unreadableCount === 0) this.#logger.info(`config ${root}: no child is stored`);
    if (this.#invalidCount > maxInvalidWarningsOfOpen) {
      this.#logger.warn(`config ${root}: ${this.#invalidCount} children are invalid`);
    }
  }
}
