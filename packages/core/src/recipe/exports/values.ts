export { withCallerSignal } from "../../bounds/bounded.ts";
export { isFresh, isSameWrite, readBase } from "../write-base.ts";
