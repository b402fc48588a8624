/** Tracks the reads with which a client's caches follow up on watch events, so that a new holder can wait for them. */
export class CacheReads {
  /** Resolves when the newest read has settled. Responses arrive in order, so that covers the earlier ones. */
  inFlight: Promise<void> | undefined;

  add(read: Promise<unknown>): void {
    const forget = (): void => {
      if (this.inFlight === settled) this.inFlight = undefined;
    };
    const settled = read.then(forget, forget);
    this.inFlight = settled;
  }
}
