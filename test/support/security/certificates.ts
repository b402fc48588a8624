import { randomUUID } from "node:crypto";
import { isIP } from "node:net";
import { type GenerateResult, generate, type SelfsignedOptions } from "selfsigned";

export interface KeyPair {
  /** PEM, PKCS #8. */
  readonly key: string;
  /** PEM. */
  readonly cert: string;
}

/**
 * A certificate authority, a server certificate for 127.0.0.1 and localhost, and a client certificate, all in PEM
 * format.
 */
export interface Certificates {
  readonly ca: string;
  readonly server: KeyPair;
  readonly client: KeyPair;
}

/** Generates new certificates, so that the repository contains no key and nothing expires. */
export async function makeCertificates(): Promise<Certificates> {
  // OpenSSL finds a certificate's issuer by name, so each authority needs a unique name.
  const authority = await issue(`Quorate test authority ${randomUUID()}`, {
    extensions: [
      { name: "basicConstraints", cA: true, critical: true },
      { name: "keyUsage", keyCertSign: true, critical: true },
    ],
  });
  const ca = { key: authority.private, cert: authority.cert };
  const server = await issue("server", {
    ca,
    extensions: [
      { name: "extKeyUsage", serverAuth: true, clientAuth: true },
      {
        name: "subjectAltName",
        altNames: [
          { type: 2, value: "localhost" },
          { type: 7, ip: "127.0.0.1" },
        ],
      },
    ],
  });
  const client = await issue("client", { ca, extensions: [{ name: "extKeyUsage", clientAuth: true }] });
  return { ca: authority.cert, server: pairOf(server), client: pairOf(client) };
}

/** A self-signed certificate for these host names and IP addresses, which a client can trust as its own authority. */
export async function certificateFor(...hosts: readonly string[]): Promise<KeyPair> {
  const altNames = hosts.map((host) =>
    isIP(host) ? { type: 7 as const, ip: host } : { type: 2 as const, value: host },
  );
  return pairOf(
    await issue(randomUUID(), {
      extensions: [
        { name: "basicConstraints", cA: true },
        { name: "subjectAltName", altNames },
      ],
    }),
  );
}

function issue(commonName: string, options: SelfsignedOptions): Promise<GenerateResult> {
  return generate([{ name: "commonName", value: commonName }], { ...options, keyType: "ec", algorithm: "sha256" });
}

function pairOf({ private: key, cert }: GenerateResult): KeyPair {
  return { key, cert };
}
