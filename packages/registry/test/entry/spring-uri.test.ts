import { expect, test } from "vitest";
import { decodeInstance, encodeInstance } from "../../src/entry/entry.ts";
import type { ServiceInstance } from "../../src/entry/service-instance.ts";
import { buildUri, parseUriSpec, resolve } from "../../src/entry/uri.ts";
import { instance } from "../support/instances.ts";

const cases: [Partial<ServiceInstance>, string][] = [
  [{}, "http://10.0.0.1:8080"],
  [{ port: undefined }, "http://10.0.0.1"],
  [{ port: undefined, sslPort: 8443 }, "https://10.0.0.1:8443"],
  [{ sslPort: 8443 }, "https://10.0.0.1:8443"],
  [{ address: "fd00::1" }, "http://[fd00::1]:8080"],
  [{ sslPort: 8443, uriSpec: parseUriSpec("https://{address}:{ssl-port}") }, "https://10.0.0.1:8443"],
  [{ uriSpec: parseUriSpec("wss://{address}/api") }, "wss://10.0.0.1/api"],
];

test.each(cases)(
  "springCloud writes a uriSpec for %j that expands to %s and leaves resolve() unchanged",
  (details, uri) => {
    const registered = instance("1", details);
    const entry = encodeInstance(registered, true);
    expect(buildUri((JSON.parse(entry) as { uriSpec: never }).uriSpec, registered)).toBe(uri);
    const discovered = decodeInstance(registered.path, Buffer.from(entry));
    for (const scheme of [undefined, "http", "https", "ws"]) {
      expect(resolve(discovered, { scheme }).href).toBe(resolve(registered, { scheme }).href);
    }
  },
);
