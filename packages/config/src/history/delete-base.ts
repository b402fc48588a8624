import type { Client, Session, Stat, Transaction } from "@quorate/core";
import { historyPathOf, isSameWrite, joinPath, quorumRead, readInOrder, throwNotApplied } from "@quorate/core/internal";
import { type CallOptions, ignoreNoNode } from "@quorate/core/recipe";
import { guardDirectoryOf } from "./delete-guard.ts";

/** A configuration's znode or the head of its history, with the paths below it. */
export interface Subtree {
  readonly path: string;
  readonly stat: Stat;
  /** Without the directory of the guards. */
  readonly children: readonly string[];
  /** The children of that directory; undefined if it does not exist. */
  readonly guards: readonly string[] | undefined;
}

/** What a delete has read. A part that does not exist is undefined. */
export interface DeleteBase {
  readonly node: Subtree | undefined;
  readonly history: Subtree | undefined;
}

/** Reads after a quorum sync, because no version check covers a znode that seems to be missing. */
export async function readDeleteBase(
  reader: Client | Session,
  path: string,
  callOptions: CallOptions,
): Promise<DeleteBase> {
  const read = async (): Promise<DeleteBase> => {
    const [before, history, node] = await readInOrder(reader, [
      () => reader.exists(path, callOptions),
      () => readSubtree(reader, historyPathOf(path), callOptions),
      () => readSubtree(reader, path, callOptions),
    ]);
    // A write between the reads may have created the part that seems to be missing.
    return isSameWrite(before, node?.stat) ? { node, history } : await read();
  };
  return await quorumRead(reader, path, callOptions, read).catch(throwNotApplied);
}

async function readSubtree(
  reader: Client | Session,
  path: string,
  callOptions: CallOptions,
): Promise<Subtree | undefined> {
  const list = async (parent: string): Promise<string[] | undefined> => {
    const names = await ignoreNoNode(reader.children(parent, callOptions));
    return names?.map((name) => joinPath(parent, name));
  };
  const directory = guardDirectoryOf(path);
  const [stat, children = [], guards] = await Promise.all([
    reader.exists(path, callOptions),
    list(path),
    list(directory),
  ]);
  return stat && { path, stat, children: children.filter((child) => child !== directory), guards };
}

/** Deletes the guards of concurrent calls too. Otherwise each call would wait for the others. */
export function deleteSubtree(transaction: Transaction, { path, stat, children, guards }: Subtree): void {
  if (guards !== undefined) {
    for (const guard of guards) transaction.delete(guard);
    transaction.delete(guardDirectoryOf(path));
  }
  for (const child of children) transaction.delete(child);
  transaction.delete(path, { version: stat.version });
}
