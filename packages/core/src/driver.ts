/** Building blocks for driver authors. Applications only pass a driver to `connect()`. */

export { allCapabilities, neededCapabilities } from "./driver/capabilities.ts";
export type { Credential } from "./driver/driver.ts";
export * from "./driver-deprecated.ts";
export { errorFromServer } from "./errors/server-errors.ts";
export { checkSupport } from "./errors/unsupported.ts";
export { now } from "./time/clock.ts";
export { timers } from "./time/timers.ts";
export { netTransport } from "./transport/net-transport.ts";
export {
  handshakeClosedError,
  isCredentialRejected,
  requestTooLargeError,
  responseTooLargeError,
  sendBufferFullError,
  sessionFailureOf,
  sessionMovedError,
  tlsAlert,
  tlsRequiredError,
} from "./wire/connection-errors.ts";
export { Heartbeat, type HeartbeatTarget } from "./wire/heartbeat.ts";
export {
  isOutcomeUnknown,
  pingIntervalStart,
  type RequestKind,
  recordResponse,
  requestsReplacePings,
} from "./wire/responses.ts";
export { SendBufferLimit } from "./wire/send-buffer-limit.ts";
export { SendWindow } from "./wire/send-window.ts";
export type {
  ConnectionEvents,
  ConnectionFactory,
  ConnectionOptions,
  HandshakeResult,
  SessionConnection,
} from "./wire/session-connection.ts";
export { sessionOpener } from "./wire/session-opener.ts";
export { recordAcknowledgement } from "./wire/session-state.ts";
export { type RearmFrame, WatchRearmer } from "./wire/watch-registry.ts";
