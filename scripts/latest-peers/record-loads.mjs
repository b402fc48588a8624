// @ts-check
/**
 * Preloaded into the tests' processes. Appends the directory of each peer that the process loads to `loaded-peers.log`
 * in the root of the copy. It writes immediately, because vitest kills its workers.
 */
import { appendFileSync } from "node:fs";
import * as nodeModule from "node:module";
import { fileURLToPath } from "node:url";
import { isPeer } from "./peers.mjs";

/**
 * Node.js has `registerHooks()` since 22.15, and the repository has the types of Node.js 20.
 *
 * @typedef {(specifier: string, context: object) => { url: string }} Resolve
 * @typedef {{ resolve(specifier: string, context: object, next: Resolve): { url: string } }} Hooks
 */
const { registerHooks } = /** @type {{ registerHooks(hooks: Hooks): void }} */ (/** @type {unknown} */ (nodeModule));

const file = new URL("../../loaded-peers.log", import.meta.url);
const recorded = new Set();

/** @param {string} url */
function record(url) {
  const [directory, name] = /^file:.*\/node_modules\/((?:@[^/]+\/)?[^/]+)\//.exec(url) ?? [];
  if (directory === undefined || name === undefined) return;
  if (!isPeer(name) || recorded.has(directory)) return;
  recorded.add(directory);
  appendFileSync(file, `${fileURLToPath(directory)}\n`);
}

registerHooks({
  resolve(specifier, context, next) {
    const resolved = next(specifier, context);
    record(resolved.url);
    return resolved;
  },
});
