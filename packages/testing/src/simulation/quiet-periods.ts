import type { Host } from "./time/host.ts";

/** Periods in which a simulation's load generators send no work. */
export class QuietPeriods {
  #open = 0;
  #waiting: { readonly host: Host; readonly resume: () => void }[] = [];

  /** Periods may overlap. @returns a function that ends this one */
  begin(): () => void {
    this.#open++;
    return () => {
      if (--this.#open > 0) return;
      for (const { host, resume } of this.#waiting.splice(0)) host.after(0, resume);
    };
  }

  /** Resolves on `host` when no period is open. */
  wait(host: Host): Promise<void> {
    if (this.#open === 0) return Promise.resolve();
    return new Promise((resume) => this.#waiting.push({ host, resume }));
  }
}
