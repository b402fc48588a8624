import { type Logger } from "@quorate/core";
import { isWithin, type LoadedCodec, roundedKeys, warnOfRounding } from "@quorate/core/internal";
import { type SnapshotNode } from "./snapshot.ts";

/** Warns of integers that the codec rounds, once for each version of a znode. */
export class RoundingWarner {
  readonly #logger: Logger;
  readonly #codec: LoadedCodec;
  readonly #roots: readonly string[];
  /** The mzxid of each znode in the previous call. */
  #checked = new Map<string, bigint>();

  constructor(logger: Logger, codec: LoadedCodec, roots: readonly string[]) {
    this.#logger = logger;
    this.#codec = codec;
    this.#roots = roots;
  }

  /** Logs at most one warning for all znodes that have changed. */
  check(nodes: readonly SnapshotNode[]): void {
    const changed = nodes.filter(({ path, stat }) => this.#checked.get(path) !== stat.mzxid);
    this.#checked = new Map(nodes.map(({ path, stat }) => [path, stat.mzxid]));
    let firstRoot: string | undefined;
    const paths = changed.flatMap(({ path, data }) =>
      roundedKeys(this.#codec, data).map((keys) => {
        const root = this.#roots.find((one) => isWithin(path, one)) ?? path;
        firstRoot ??= root;
        return [...path.slice(root.length).split("/").filter(Boolean), ...keys];
      }),
    );
    warnOfRounding(this.#logger, `config ${firstRoot}`, paths);
  }
}
