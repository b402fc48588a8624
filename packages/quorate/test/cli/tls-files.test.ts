import { execFileSync } from "node:child_process";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, test } from "vitest";
import { skipWithout } from "../../../../test/support/process/platform.ts";
import { makeCertificates } from "../../../../test/support/security/certificates.ts";
import { renewableTlsOf } from "../../src/cli/tls-files.ts";

test("renewableTlsOf() rereads files for each connection, but reads a pipe only once", async () => {
  skipWithout("POSIX commands");
  const [first, second] = [await makeCertificates(), await makeCertificates()];
  const directory = await mkdtemp(join(tmpdir(), "quorate-renewed-"));
  try {
    const [file, pipe] = [join(directory, "file"), join(directory, "pipe")];
    await writeFile(file, first.ca);
    execFileSync("mkfifo", [pipe]);
    const { cert, key } = first.client;
    const [current] = await Promise.all([renewableTlsOf({ tlsCa: file, tlsCert: pipe }), writeFile(pipe, key + cert)]);
    expect(current?.()).toEqual({ ca: first.ca, cert: key + cert, key: key + cert });
    await writeFile(file, `\ufeff${second.ca}`);
    expect(current?.()).toEqual({ ca: second.ca, cert: key + cert, key: key + cert });
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
});
