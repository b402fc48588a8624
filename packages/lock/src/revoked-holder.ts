// A revocation request must replace all of the holder's data: Curator and earlier releases compare it with
// `__REVOKE__`. So the revoker first copies that data to the lock's own znode. A sibling of the contenders would have
// no owner to delete it, whereas this copy disappears with the directory, and the next revocation overwrites it.

import type { Znode } from "@quorate/core";
import { isRevokedHolder, revokedHolderPrefix } from "@quorate/core/internal";

/** Longer data is not an id, and could exceed the size limit of a request. */
const maxCopiedBytes = 4096;

/**
 * Revocation overwrites the holder's data, so this encodes a copy for the lock's znode. Returns undefined if there is
 * nothing to preserve, or if the lock's znode has data of the application.
 */
export function encodeRevokedHolder(holder: Znode, lockData: Uint8Array | null): Uint8Array | undefined {
  const isFree = lockData === null || lockData.length === 0 || isRevokedHolder(lockData);
  const { data, stat } = holder;
  if (!isFree || data === null || data.length === 0 || data.length > maxCopiedBytes) return undefined;
  return Buffer.concat([Buffer.from(headerOf(stat.czxid)), data]);
}

/** The data that the contender with this czxid had before its revocation, or null if it was not preserved. */
export function decodeRevokedHolder(lockData: Uint8Array | null, czxid: bigint): Uint8Array | null {
  const header = headerOf(czxid);
  return lockData !== null && startsWith(lockData, header) ? lockData.subarray(header.length) : null;
}

function headerOf(czxid: bigint): string {
  return `${revokedHolderPrefix}${czxid} `;
}

function startsWith(data: Uint8Array, text: string): boolean {
  return Buffer.from(text).equals(data.subarray(0, text.length));
}
