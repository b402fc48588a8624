import { constants, type Stats, statSync } from "node:fs";
import { access, open, readlink, realpath, rename, rm, writeFile } from "node:fs/promises";
import { dirname, isAbsolute } from "node:path";

/**
 * Like `writeFile()`, but a full disk leaves a regular file as it was. Unlike a snapshot file, this file belongs to the
 * user, so it keeps its links, owner and mode. `mode` applies only to a new file. It needs space for both files, and a
 * killed process can leave its `.quorate-*.tmp`.
 *
 * It renames a temporary file, which drops the old file's ACL and extended attributes. It overwrites a file in place
 * instead if the file has hard links, if a rename cannot replace it, or if its mode gives its group more permissions
 * than other users, such as 640. A crash, an I/O error or a full copy-on-write file system can damage such a file.
 */
export async function replaceFile(file: string, text: string, mode = 0o666): Promise<void> {
  const old = statSync(file, { throwIfNoEntry: false });
  // /dev/stdout can lead to a regular file, but a rename would leave the descriptor with the old file.
  const isDescriptor = /^\/(dev|proc\/.+)\/fd$/.test(await realpath(dirname(file)).catch(() => ""));
  if (isDescriptor || old?.isFile() === false) return await writeFile(file, text);
  const link = await readlink(file).catch(() => undefined);
  // join() would remove "..", which is wrong after a link to a directory.
  if (link !== undefined) return await replaceFile(isAbsolute(link) ? link : `${dirname(file)}/${link}`, text, mode);
  try {
    if (await writeAndRename(file, text, mode, old)) return;
  } catch (error) {
    const { code, syscall = "" } = error as NodeJS.ErrnoException;
    // Other errors may prevent only the rename: a read-only directory, another user's file, or a bind mount.
    if (code === "ENOSPC" || ["write", "fsync", "close"].includes(syscall)) throw error;
  }
  await (old === undefined ? writeFile(file, text, { mode }) : overwrite(file, Buffer.from(text), old.size));
}

/** @returns false if the text fits on the disk, but the file must keep its inode */
async function writeAndRename(file: string, text: string, mode: number, old: Stats | undefined): Promise<boolean> {
  // A rename ignores that the file is read-only.
  if (old !== undefined) await access(file, constants.W_OK);
  const temporary = `${dirname(file)}/.quorate-${process.pid}-${process.hrtime.bigint()}.tmp`;
  await using handle = await open(temporary, "wx", old === undefined ? mode : 0o600);
  try {
    await handle.writeFile(text);
    // If the file has an ACL, its group bits are the ACL's mask. On a new file they would admit the whole group.
    if (old !== undefined && (old.nlink > 1 || ((old.mode >> 3) & ~old.mode & 0o7) !== 0)) return false;
    if (old !== undefined) await handle.chown(old.uid, old.gid).then(() => handle.chmod(old.mode));
    await handle.sync();
    await handle.close();
    await rename(temporary, file);
    return true;
  } finally {
    await rm(temporary, { force: true });
  }
}

/** Grows the file first, so that a full disk fails the write before any of the old content has changed. */
async function overwrite(file: string, content: Buffer, oldSize: number): Promise<void> {
  await using handle = await open(file, constants.O_WRONLY);
  await writeFile(file, content.subarray(oldSize), { flag: "a" }).catch(async (error: unknown) => {
    await handle.truncate(oldSize);
    throw error;
  });
  await handle.writeFile(content);
  await handle.truncate(content.length);
}
