import { createPrivateKey, X509Certificate } from "node:crypto";
import type { TlsOptions } from "@quorate/core";
import { utf8 } from "@quorate/core/internal";
import { UsageError } from "./exit-status.ts";
import type { NamedBytes } from "./input.ts";

/**
 * Reads certificates from a file in PEM or DER, and returns them in PEM, as Node.js takes them. OpenSSL silently skips text that is no
 * certificate, and then trusts nobody.
 *
 * @throws UsageError if there is none
 */
export function certificatesIn({ name, bytes }: NamedBytes): string {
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
 * Reads a certificate and its key, which are useful only together. Both may be in one file.
 *
 * @throws UsageError if one of them is missing or makes no sense
 */
export function identityIn(
  cert: NamedBytes | undefined,
  key: NamedBytes | undefined,
  passphrase: string | undefined,
): Pick<TlsOptions, "cert" | "key"> {
  const [certFile, keyFile] = [cert ?? key, key ?? cert];
  if (certFile === undefined || keyFile === undefined) return {};
  if (key === undefined && !hasPrivateKey(pemIn(certFile.bytes)))
    throw new UsageError(`${certFile.name} needs its private key: --tls-key, or QUORATE_TLS_KEY`);
  if (cert === undefined && !/-----BEGIN [A-Z0-9 ]*CERTIFICATE-----/.test(pemIn(keyFile.bytes)))
    throw new UsageError(`${keyFile.name} needs its certificate: --tls-cert, or QUORATE_TLS_CERT`);
  return { cert: certificatesIn(certFile), key: privateKeyIn(keyFile, passphrase) };
}

/** Reads a private key in PEM. OpenSSL's own messages name neither the file nor the remedy. @throws UsageError */
function privateKeyIn({ name, bytes }: NamedBytes, passphrase: string | undefined): string {
  const key = pemIn(bytes);
  if (!hasPrivateKey(key)) {
    const derAdvice = isDer(bytes) ? "; if it is one in DER: openssl pkey -inform DER -in FILE -out FILE.pem" : "";
    throw new UsageError(`${name}: no private key in PEM${containerAdvice(bytes) || derAdvice}`);
  }
  try {
    createPrivateKey(passphrase === undefined ? { key } : { key, passphrase });
    return key;
  } catch (cause) {
    const isMissing = passphrase === undefined;
    const reason = isMissing ? "needs a passphrase" : "is not opened by this passphrase";
    const advice = isMissing ? ": QUORATE_TLS_PASSPHRASE, or --tls-passphrase-file" : "";
    throw new UsageError(`${name} ${reason}, or is damaged${advice}`, { cause });
  }
}

function hasPrivateKey(pem: string): boolean {
  return /-----BEGIN [A-Z0-9 ]*PRIVATE KEY-----/.test(pem);
}

/** The text between the blocks may be in any encoding. */
function pemIn(bytes: Buffer): string {
  try {
    return utf8(bytes);
  } catch {
    return bytes.toString("latin1");
  }
}

/** DER begins with a sequence. */
function isDer(bytes: Buffer): boolean {
  return bytes[0] === 0x30;
}

/** Tells people how to get PEM out of the files in which Java and Windows keep certificates and keys. */
function containerAdvice(bytes: Buffer): string {
  const start = bytes.toString("latin1", 0, 16);
  if (start.startsWith("\xfe\xed\xfe\xed")) {
    return "; it is a Java key store: keytool -importkeystore -srckeystore FILE -destkeystore FILE.p12 -deststoretype pkcs12, and then openssl pkcs12 -in FILE.p12 -out FILE.pem";
  }
  // PKCS #12 is a sequence that begins with its version, which is 3.
  const isPkcs12 = /^0(?:[^\x81-\x84]|\x81.|\x82..|\x83...|\x84....)\x02\x01\x03/s.test(start);
  return isPkcs12 ? "; it is a PKCS #12 file: openssl pkcs12 -in FILE -out FILE.pem" : "";
}
