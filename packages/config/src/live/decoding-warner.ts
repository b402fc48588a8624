import { type Logger } from "@quorate/core";
import { isWithin, roundedKeys, warnOfRounding } from "@quorate/core/internal";
import { type ConfigFormat } from "../config-format.ts";
import { type SnapshotNode } from "./snapshot.ts";

const maxWarnedZnodes = 10;

/** Warns of values that decode differently than their writer probably intended, once for each version of a znode. */
export class DecodingWarner {
  readonly #logger: Logger;
  readonly #format: ConfigFormat<unknown>;
  readonly #roots: readonly string[];
  /** The mzxid of each znode in the previous call. */
  #checked = new Map<string, bigint>();

  constructor(logger: Logger, format: ConfigFormat<unknown>, roots: readonly string[]) {
    this.#logger = logger;
    this.#format = format;
    this.#roots = roots;
  }

  /** Logs one warning for the rounded integers of all changed znodes, and the codec's warnings for the first few. */
  check(nodes: readonly SnapshotNode[]): void {
    const changed = nodes.filter(({ path, stat }) => this.#checked.get(path) !== stat.mzxid);
    this.#checked = new Map(nodes.map(({ path, stat }) => [path, stat.mzxid]));
    let firstRoot: string | undefined;
    const paths = changed.flatMap(({ path, data }) =>
      roundedKeys(this.#format.codec, data).map((keys) => {
        const root = this.#roots.find((one) => isWithin(path, one)) ?? path;
        firstRoot ??= root;
        return [...path.slice(root.length).split("/").filter(Boolean), ...keys];
      }),
    );
    warnOfRounding(this.#logger, `config ${firstRoot}`, paths);
    const warnings = changed.flatMap(({ path, data }) => {
      const warning = data && this.#format.warnings.get(data);
      return warning ? `config ${path}: ${warning}` : [];
    });
    for (const warning of warnings.slice(0, maxWarnedZnodes)) this.#logger.warn(warning);
  }
}
