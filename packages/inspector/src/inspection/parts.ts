/** Parts of the inspector that the `quorate` command also uses. They may change in any release. */

export * from "../deprecated.ts";
export type { Item } from "../view.ts";
export { isContender, type LockState, locksAt } from "./layouts/lock-state.ts";
export { type Scan, scanItems } from "./scan.ts";
export { fourLetterWord, type ServerQuery, WordForbiddenError } from "./servers/four-letter-word.ts";
export {
  parseMntr,
  parseSrvr,
  type QuorumState,
  quorumOf,
  type ReportedMode,
  reportOf,
  type ServerReport,
} from "./servers/server-report.ts";
export { permissionLetters, permissionText } from "./tree/permissions.ts";
