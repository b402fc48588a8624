import { readFileSync, statSync } from "node:fs";
import type { TlsOptions } from "@quorate/core";
import { type NamedBytes, readNamedFile } from "./input.ts";

export interface TlsFileOptions {
  readonly tls?: true;
  readonly tlsCa?: string;
  readonly tlsCert?: string;
  readonly tlsKey?: string;
  readonly tlsPassphraseFile?: string;
  readonly tlsServername?: string;
  readonly tlsInsecure?: true;
}

/**
 * Returns the TLS options from the command line and the environment, or undefined if TLS is not enabled.
 *
 * Certificates may be PEM or DER.
 *
 * @throws UsageError if a file is unreadable or invalid
 */
export async function tlsOptionsOf(options: TlsFileOptions): Promise<TlsOptions | undefined> {
  return (await renewableTlsOf(options))?.();
}

/**
 * Like `tlsOptionsOf`, but returns a function that rereads the files on each later call, to pick up renewed
 * certificates.
 */
export async function renewableTlsOf(options: TlsFileOptions): Promise<(() => TlsOptions) | undefined> {
  const { tlsCa, tlsCert, tlsKey, tlsServername, tlsInsecure } = options;
  const isEnabled = options.tls === true || /^(1|true|yes|on)$/i.test(process.env["QUORATE_TLS"] ?? "");
  const given = [tlsCa, tlsCert, tlsKey, tlsServername, tlsInsecure, options.tlsPassphraseFile];
  if (!isEnabled && given.every((value) => value === undefined)) return undefined;
  const passphrase = await passphraseOf(options);
  const { certificatesIn, identityIn } = await import("./pem.ts");
  const read = async (path: string | undefined, what: string): Promise<NamedBytes | undefined> =>
    path === undefined ? undefined : { name: `${what} ${path}`, path, bytes: await readNamedFile(path, what) };
  const files = {
    ca: await read(tlsCa, "the CA file"),
    cert: await read(tlsCert, "the certificate"),
    key: await read(tlsKey, "the key"),
  };
  const tlsOf = ({ ca, cert, key }: typeof files): TlsOptions => ({
    ...(ca === undefined ? {} : { ca: certificatesIn(ca) }),
    ...identityIn(cert, key, passphrase),
    ...(passphrase === undefined ? {} : { passphrase }),
    ...(tlsServername === undefined ? {} : { servername: tlsServername }),
    ...(tlsInsecure === true ? { rejectUnauthorized: false } : {}),
  });
  const first = tlsOf(files);
  let isFirst = true;
  return () => {
    if (isFirst) {
      isFirst = false;
      return first;
    }
    return tlsOf({ ca: reread(files.ca), cert: reread(files.cert), key: reread(files.key) });
  };
}

/** A pipe, such as `<(command)`, can be read only once. */
function reread<File extends NamedBytes | undefined>(file: File): File {
  if (file === undefined || !statSync(file.path).isFile()) return file;
  return { ...file, bytes: readFileSync(file.path) };
}

/** In a file, blank lines after the passphrase are ignored. */
async function passphraseOf({ tlsPassphraseFile }: TlsFileOptions): Promise<string | undefined> {
  if (tlsPassphraseFile === undefined) return process.env["QUORATE_TLS_PASSPHRASE"];
  const { readNamedText } = await import("./input-text.ts");
  return (await readNamedText(tlsPassphraseFile, "the passphrase file")).replace(/[\r\n]\s*$/, "");
}
