/** Building blocks for driver authors. Applications pass a driver to `connect()` instead. */

export { allCapabilities, neededCapabilities } from "./driver/capabilities.ts";
export type { Credential } from "./driver/driver.ts";
export { errorFromServer } from "./errors/server-errors.ts";
export { cannot } from "./errors/unsupported.ts";
export { now } from "./time/clock.ts";
export { timers } from "./time/timers.ts";
export { netTransport } from "./transport/net-transport.ts";
export {
  congested,
  hungUpEarly,
  isCredentialRefused,
  sessionMoved,
  speaksTls,
  tlsAlert,
  tooLarge,
  verdictIn,
} from "./wire/connection-errors.ts";
export { type Heart, Heartbeat } from "./wire/heartbeat.ts";
export type {
  Admission,
  ConnectionEvents,
  ConnectionFactory,
  ConnectionOptions,
  SessionConnection,
} from "./wire/session-connection.ts";
export { sessionOpener } from "./wire/session-opener.ts";
export { confirm } from "./wire/ticket.ts";
export { type RearmFrame, Rearming } from "./wire/watch-book.ts";
