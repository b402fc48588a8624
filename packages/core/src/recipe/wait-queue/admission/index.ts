/**
 * Decides when a contender may create its znode: within the session's limit on ephemeral paths, and in call order. Start
 * with README.md.
 *
 * @module
 */
export { admit, assertContendersFit, describeEphemeralLimit, fitsOutOfTurn, type Slot } from "./admission.ts";
