import type { InvalidEntryError } from "../errors.ts";

/** Names an entry in a log line or a message. If the znode's name may contain a secret, names only its directory. */
export function describeEntry(path: string, hasSecretName: boolean | undefined, noun = "the entry"): string {
  return hasSecretName === true ? `${noun} in ${path.slice(0, path.lastIndexOf("/"))}` : `${noun} ${path}`;
}

/** Loggers print an error's enumerable properties. */
export function withHiddenPath(error: InvalidEntryError): InvalidEntryError {
  return Object.defineProperty(error, "path", { enumerable: false });
}
