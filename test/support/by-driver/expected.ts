import { versions } from "node:process";

/**
 * Whether the npm package `zookeeper` must be installed. It compiles for Node.js up to 25, so on those versions its
 * absence is a failure.
 */
export const isNativeExpected: boolean = Number.parseInt(versions.node, 10) < 26;
