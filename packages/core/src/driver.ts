/** Internal: the building blocks that `@quorate/native` shares with the default driver. Any release may change them. */

export { checkSupport } from "./errors/unsupported.ts";
export { now } from "./time/clock.ts";
export {
  handshakeClosedError,
  isCredentialRejected,
  requestTooLargeError,
  responseTooLargeError,
  sessionFailureOf,
  sessionMovedError,
  tlsAlert,
  tlsRequiredError,
} from "./wire/connection-errors.ts";
export { Heartbeat, type HeartbeatTarget } from "./wire/heartbeat.ts";
export {
  isOutcomeUnknown,
  pingIntervalStart,
  recordResponse,
} from "./wire/responses.ts";
export { SendBufferLimit } from "./wire/send-buffer-limit.ts";
export { SendWindow } from "./wire/send-window.ts";
export type {
  ConnectionEvents,
  ConnectionOptions,
  HandshakeResult,
  SessionConnection,
} from "./wire/session-connection.ts";
export { sessionOpener } from "./wire/session-opener.ts";
export { type RearmFrame, WatchRearmer } from "./wire/watch-registry.ts";
