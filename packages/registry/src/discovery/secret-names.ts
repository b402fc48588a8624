import type { InvalidEntryError } from "../errors.ts";

/** Follows the word "entry" in a log line. If the znode's name may contain a secret, names only its directory. */
export function describeEntry(path: string, hasSecretName: boolean): string {
  return hasSecretName ? `in ${path.slice(0, path.lastIndexOf("/"))}` : path;
}

/** Whether the znode's name is an encoded URL with `@`. Its address and port may then be the start of its credentials. */
export function mayHaveCredentials(path: string): boolean {
  return /%2F.*(?:%40|@)/i.test(path);
}

/** Loggers print an error's enumerable properties. */
export function withHiddenPath(error: InvalidEntryError): InvalidEntryError {
  return Object.defineProperty(error, "path", { enumerable: false });
}
