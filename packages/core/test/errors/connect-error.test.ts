import { checkServerIdentity, type PeerCertificate } from "node:tls";
import { assert, expect, test } from "vitest";
import { ConnectError } from "../../src/index.ts";

test("the JSON of a ConnectError omits only the circular certificate of a TLS name mismatch", () => {
  const cert = { subject: { CN: "other.test" }, issuerCertificate: {} };
  cert.issuerCertificate = cert;
  const mismatch = checkServerIdentity("zk.test", cert as unknown as PeerCertificate);
  assert(mismatch);
  const attempts = [
    { server: "zk.test:2281", cause: mismatch },
    { server: "zk.test:2282", cause: Object.assign(new Error("refused"), { code: "ECONNREFUSED" }) },
  ];
  const error = new ConnectError("failed to connect", { op: "connect", attempts });
  expect(JSON.parse(JSON.stringify(error))).toEqual({
    name: "ConnectError",
    code: "CONNECT",
    op: "connect",
    retryable: true,
    attempts: [
      {
        server: "zk.test:2281",
        cause: { code: "ERR_TLS_CERT_ALTNAME_INVALID", host: "zk.test", reason: expect.any(String) },
      },
      { server: "zk.test:2282", cause: { code: "ECONNREFUSED" } },
    ],
  });
  // Jest's workers serialize a copy of the error's own properties.
  expect(() => JSON.stringify(Object.entries(error))).not.toThrow();
  expect(error.attempts[0]?.cause).toHaveProperty("cert", cert);
});
