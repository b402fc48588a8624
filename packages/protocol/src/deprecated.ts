/**
 * Names that earlier releases exported.
 *
 * @module
 */

export {
  /** @deprecated Use `redactUrls`. */
  redactUrls as withoutQuery,
} from "./errors.ts";
