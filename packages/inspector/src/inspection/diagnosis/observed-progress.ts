import type { CachedNode } from "@quorate/core";
import { joinPath, nodeName, parentPath } from "@quorate/core/internal";
import { jobIdIn } from "../../job-id.ts";
import type { ZnodeTree } from "../layouts/layout.ts";

/** The deletions that a watch has seen in one queue or group of shards. All times are the servers'. */
export class ObservedProgress {
  /** By directory. */
  readonly #deletions = new Map<string, number>();
  /** The deleted items that a retry may have recreated, by job id. */
  readonly #unsettled = new Map<string, number>();
  #firstAttemptMs: number | undefined;

  /** When the first attempt without a result was seen, since a job last ended. */
  get firstAttemptMs(): number | undefined {
    return this.#firstAttemptMs;
  }

  lastDeletionMs(directory: string): number | undefined {
    return this.#deletions.get(directory);
  }

  onDeleted({ path, stat }: CachedNode, nowMs: number): void {
    const directory = parentPath(path);
    const name = nodeName(directory);
    const jobId = name === "items" ? jobIdIn(nodeName(path)) : undefined;
    if (jobId !== undefined) this.#unsettled.set(jobId, nowMs);
    else if (name === "claims" || name === "taken") this.#onAttempt(Number(stat.ctime));
    else this.#onProgress(directory, nowMs);
  }

  /** Decides which of the deleted items were retried. The tree must hold whole transactions. */
  settle(tree: ZnodeTree, queue: string): void {
    if (this.#unsettled.size === 0) return;
    const directory = joinPath(queue, "items");
    const present = new Set(tree.children(directory).map(jobIdIn));
    for (const [jobId, deletedMs] of this.#unsettled) {
      // A claim that ends quickly is never read, so a retry is evidence of an attempt too.
      if (present.has(jobId)) this.#onAttempt(deletedMs);
      else this.#onProgress(directory, deletedMs);
    }
    this.#unsettled.clear();
  }

  #onAttempt(atMs: number): void {
    if (atMs > Math.max(...this.#deletions.values())) this.#firstAttemptMs ??= atMs;
  }

  #onProgress(directory: string, atMs: number): void {
    this.#deletions.set(directory, atMs);
    this.#firstAttemptMs = undefined;
  }
}
