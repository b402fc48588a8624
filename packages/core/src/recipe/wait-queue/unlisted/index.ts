/**
 * Keeps a contender from getting the lock while its server omits an earlier znode from its listings. Start with
 * README.md.
 *
 * @module
 */
export { dryRunSuffix } from "./ask-leader.ts";
export { checkListing, countUnlisted } from "./check-listing.ts";
export { proveWhileWaiting } from "./prove-while-waiting.ts";
export { unlistedPollMs, waitForUnlisted } from "./wait-for-unlisted.ts";
