import type { CachedNode } from "@quorate/core";
import { joinPath, unknownStat } from "@quorate/core/internal";
import type { ZnodeTree } from "../../../src/inspection/layouts/layout.ts";

interface Given {
  readonly data?: string | Uint8Array;
  /** The session of an ephemeral znode. */
  readonly session?: bigint;
  readonly czxid?: bigint;
  readonly unreadable?: true;
}

/** An in-memory tree of the given znodes. A string stands for an ephemeral znode with that data. */
export class FakeTree implements ZnodeTree {
  readonly #nodes = new Map<string, CachedNode>();

  constructor(znodes: Readonly<Record<string, string | Given>>) {
    for (const [path, given] of Object.entries(znodes)) {
      const {
        data = "",
        session = 0n,
        czxid = 1n,
        unreadable,
      } = typeof given === "string" ? { data: given, session: 7n } : given;
      const bytes = Buffer.from(data);
      const stat = {
        ...unknownStat,
        czxid,
        mzxid: czxid,
        ctime: 5n,
        ephemeralOwner: session,
        dataLength: bytes.length,
      };
      this.#nodes.set(path, { path, data: bytes, stat, ...(unreadable && { unreadable }) });
    }
  }

  get all(): readonly CachedNode[] {
    return [...this.#nodes.values()];
  }

  get(path: string): CachedNode | undefined {
    return this.#nodes.get(path);
  }

  children(path: string): readonly string[] {
    const below = joinPath(path, "");
    const names = [...this.#nodes.keys()]
      .filter((at) => at.startsWith(below))
      .map((at) => at.slice(below.length).split("/")[0] ?? "");
    return [...new Set(names)];
  }
}
