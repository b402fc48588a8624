export { isFresh, isSameWrite, readBase } from "../write-base.ts";
