import { defineCallOptions, type OptionNames } from "@quorate/core/internal";
import type { CallOptions } from "@quorate/core/recipe";
import type { ExpectedVersion } from "./expected-version.ts";

/** The options of `set()`, `edit()` and `rollback()`. */
export interface SetOptions extends CallOptions {
  /**
   * Writes only if the znode still has this version. Pass `config.version` itself or an entry of `history()`, which
   * matches only that exact write, also after it has been through JSON. A number can also match a recreated or restored
   * znode, unless it is the number that this watcher last returned for the old znode. While the watcher's `default`
   * applies, `config.version` matches a missing or empty znode, and its number, -1, is rejected. Default: any version.
   */
  readonly version?: number | ExpectedVersion | undefined;
  /** The author that the history records for this write. Requires the `history` option. Default: the watcher's `author`. */
  readonly author?: string | undefined;
}

/** The options of `rollback()`. */
export type RollbackOptions = SetOptions;

export const setOptions: OptionNames<SetOptions> = defineCallOptions({
  version: true,
  author: true,
  signal: true,
  timeoutMs: true,
});
