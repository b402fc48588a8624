import type { Data } from "../../arguments/arguments.ts";
import type { Session } from "../../session/session.ts";

/** The key of an internal option of `EphemeralNode.keep()`, whose value is a `DataAdapter`. */
export const dataAdapter: unique symbol = Symbol.for("quorate.keep.data-adapter");

/** Makes the stored form of a kept node's data depend on other znodes. */
export interface DataAdapter {
  /** Runs before each create. If it rejects, the keeper handles the error like that of a create. */
  prepare(session: Session): Promise<void>;
  /** Returns the data to store. Its result must be identical (`===`) for the same data until the form changes. */
  adapt(data: Data): Data;
  /**
   * Calls `onChange` when an existing znode has to be written again.
   *
   * @returns a function that stops watching, which the keeper calls when it ends
   */
  watch(onChange: () => void): () => void;
}
