import { createPrivateKey, X509Certificate } from "node:crypto";
import type { TlsOptions } from "@quorate/core";
import { utf8 } from "@quorate/core/internal";
import { UsageError } from "./exit-status.ts";
import type { NamedBytes } from "./input.ts";

/**
 * Converts PEM or DER certificates to PEM, which Node.js requires. They are validated here, because OpenSSL silently
 * skips invalid input and then trusts no server.
 *
 * @throws UsageError if the file has no certificate
 */
export function certificatesIn({ name, bytes }: NamedBytes): string {
  assertNotEmpty({ name, bytes });
  try {
    if (isDer(bytes)) return new X509Certificate(bytes).toString();
    const pem = pemIn(bytes);
    new X509Certificate(pem);
    return pem;
  } catch (cause) {
    throw new UsageError(`${name}: no certificate in PEM or DER${containerAdvice(bytes)}`, { cause });
  }
}

/**
 * Reads a client certificate and its key. Both are required, and may be in the same file.
 *
 * @throws UsageError if either is missing or invalid
 */
export function identityIn(
  cert: NamedBytes | undefined,
  key: NamedBytes | undefined,
  passphrase: string | undefined,
): Pick<TlsOptions, "cert" | "key"> {
  const [certFile, keyFile] = [cert ?? key, key ?? cert];
  if (certFile === undefined || keyFile === undefined) return {};
  assertNotEmpty(certFile);
  assertNotEmpty(keyFile);
  if (key === undefined && !hasPrivateKey(pemIn(certFile.bytes)))
    throw new UsageError(`${certFile.name} requires a private key; set --tls-key or QUORATE_TLS_KEY`);
  if (cert === undefined && !/-----BEGIN [A-Z0-9 ]*CERTIFICATE-----/.test(pemIn(keyFile.bytes)))
    throw new UsageError(`${keyFile.name} requires a certificate; set --tls-cert or QUORATE_TLS_CERT`);
  return { cert: certificatesIn(certFile), key: privateKeyIn(keyFile, passphrase) };
}

/** Reads a PEM private key. OpenSSL's own errors name neither the file nor the fix. @throws UsageError */
function privateKeyIn({ name, bytes }: NamedBytes, passphrase: string | undefined): string {
  const key = pemIn(bytes);
  if (!hasPrivateKey(key)) {
    const derAdvice = isDer(bytes)
      ? "; to convert a DER key, run: openssl pkey -inform DER -in FILE -out FILE.pem"
      : "";
    throw new UsageError(`${name}: no private key in PEM${containerAdvice(bytes) || derAdvice}`);
  }
  try {
    createPrivateKey(passphrase === undefined ? { key } : { key, passphrase });
    return key;
  } catch (cause) {
    const isMissing = passphrase === undefined;
    const reason = isMissing ? "needs a passphrase" : "cannot be decrypted with this passphrase";
    const advice = isMissing ? "; set QUORATE_TLS_PASSPHRASE or --tls-passphrase-file" : "";
    throw new UsageError(`${name} ${reason} or is corrupt${advice}`, { cause });
  }
}

function assertNotEmpty({ name, bytes }: Pick<NamedBytes, "name" | "bytes">): void {
  if (pemIn(bytes).trim() === "") throw new UsageError(`${name} is empty`);
}

function hasPrivateKey(pem: string): boolean {
  return /-----BEGIN [A-Z0-9 ]*PRIVATE KEY-----/.test(pem);
}

/**
 * Text outside the PEM blocks may be in any encoding. Lines may end in LF, CRLF or CR. They are converted to LF,
 * because OpenSSL does not accept CR line endings.
 */
function pemIn(bytes: Buffer): string {
  return utf8(bytes, { fatal: false }).replace(/\r+\n?/g, "\n");
}

/** DER starts with an ASN.1 SEQUENCE tag. */
function isDer(bytes: Buffer): boolean {
  return bytes[0] === 0x30;
}

/** Explains how to convert a Java key store or a PKCS #12 file to PEM. */
function containerAdvice(bytes: Buffer): string {
  const start = bytes.toString("latin1", 0, 16);
  if (start.startsWith("\xfe\xed\xfe\xed")) {
    return "; to convert this Java key store, run: keytool -importkeystore -srckeystore FILE -destkeystore FILE.p12 -deststoretype pkcs12, and then openssl pkcs12 -in FILE.p12 -out FILE.pem";
  }
  // PKCS #12 is a SEQUENCE whose first element is the version, 3.
  const isPkcs12 = /^0(?:[^\x81-\x84]|\x81.|\x82..|\x83...|\x84....)\x02\x01\x03/s.test(start);
  return isPkcs12 ? "; to convert this PKCS #12 file, run: openssl pkcs12 -in FILE -out FILE.pem" : "";
}
