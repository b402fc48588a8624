import { type Logger } from "@quorate/core";
import { type ConfigFormat } from "../config-format.ts";
import { type SnapshotNode } from "./snapshot.ts";

const maxWarnedZnodes = 10;

/** Warns of values that decode differently than their writer probably intended, once for each version of a znode. */
export class DecodingWarner {
  readonly #logger: Logger;
  readonly #format: ConfigFormat<unknown>;
  /** The mzxid of each znode in the previous call. */
  #checked = new Map<string, bigint>();

  constructor(logger: Logger, format: ConfigFormat<unknown>) {
    this.#logger = logger;
    this.#format = format;
  }

  /** Logs the codec's warnings for the first few changed znodes. */
  check(nodes: readonly SnapshotNode[]): void {
    const changed = nodes.filter(({ path, stat }) => this.#checked.get(path) !== stat.mzxid);
    this.#checked = new Map(nodes.map(({ path, stat }) => [path, stat.mzxid]));
    const warnings = changed.flatMap(({ path, data }) => {
      const warning = data && this.#format.warnings.get(data);
      return warning ? `config ${path}: ${warning}` : [];
    });
    for (const warning of warnings.slice(0, maxWarnedZnodes)) this.#logger.warn(warning);
  }
}
