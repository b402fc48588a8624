/** Former names of the exports of `@quorate/core/driver`. */

export {
  /** @deprecated Use `checkSupport`. */
  checkSupport as cannot,
} from "./errors/unsupported.ts";
export {
  /** @deprecated Use `handshakeClosedError`. */
  handshakeClosedError as hungUpEarly,
  /** @deprecated Use `isCredentialRejected`. */
  isCredentialRejected as isCredentialRefused,
  /** @deprecated Use `requestTooLargeError`. */
  requestTooLargeError as tooLarge,
  /** @deprecated Use `sendBufferFullError`. */
  sendBufferFullError as congested,
  /** @deprecated Use `sessionFailureOf`. */
  sessionFailureOf as verdictIn,
  /** @deprecated Use `sessionMovedError`. */
  sessionMovedError as sessionMoved,
  /** @deprecated Use `tlsRequiredError`. */
  tlsRequiredError as speaksTls,
} from "./wire/connection-errors.ts";
export type {
  /** @deprecated Use `HeartbeatTarget`. */
  HeartbeatTarget as Heart,
} from "./wire/heartbeat.ts";
export type {
  /** @deprecated Use `HandshakeResult`. */
  HandshakeResult as Admission,
} from "./wire/session-connection.ts";
export {
  /** @deprecated Use `recordAcknowledgement`. */
  recordAcknowledgement as confirm,
} from "./wire/session-state.ts";
export {
  /** @deprecated Use `WatchRearmer`. */
  WatchRearmer as Rearming,
} from "./wire/watch-registry.ts";
