/**
 * Names that earlier releases exported.
 *
 * @module
 */

export {
  /** @deprecated Use `MemberInfo`. */
  type MemberInfo as Introduction,
} from "./plan.ts";
