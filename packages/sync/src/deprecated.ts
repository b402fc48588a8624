/**
 * Names that earlier releases exported.
 *
 * @module
 */

export {
  /** @deprecated Use `decodeConsumerId`. */
  decodeConsumerId as claimantIn,
} from "./queue/listed-item.ts";
