/**
 * Names that earlier releases exported from `@quorate/inspector/parts`.
 *
 * @module
 */

export type {
  /** @deprecated Use `LockState`. */
  LockState as LockLine,
} from "./inspection/layouts/lock-state.ts";
export type {
  /** @deprecated Use `ServerQuery`. */
  ServerQuery as Question,
} from "./inspection/servers/four-letter-word.ts";
