import { describe, expect, it } from "vitest";
import type { ServiceInstance } from "../../src/entry/service-instance.ts";
import { buildUri, parseUriSpec, type ResolveOptions, resolve } from "../../src/entry/uri.ts";
import { instance } from "../support/instances.ts";

const hrefOf = (details: Partial<ServiceInstance>, options?: ResolveOptions): string =>
  resolve(instance("1", details), options).href;

describe("a URI specification", () => {
  it("parseUriSpec() parses Curator's notation", () => {
    expect(parseUriSpec("{scheme}://{ address }:{port}/api").parts).toEqual([
      { value: "scheme", variable: true },
      { value: "://", variable: false },
      { value: "address", variable: true },
      { value: ":", variable: false },
      { value: "port", variable: true },
      { value: "/api", variable: false },
    ]);
    expect(parseUriSpec("").parts).toEqual([]);
    expect(() => parseUriSpec("{scheme}://{address")).toThrow(SyntaxError);
  });

  it("buildUri() expands Curator's variables and custom ones", () => {
    const build = (text: string, variables?: Record<string, string>): string =>
      buildUri(parseUriSpec(text), instance("1", { sslPort: 8443 }), variables);
    expect(build("{name} {id} {ssl-port} {registration-time-utc} {service-type}")).toBe(
      "orders 1 8443 1700000000000 dynamic",
    );
    expect(build("{scheme} {port}")).toBe("https 8080");
    expect(build("{[}{x}{]}{unknown}", { x: "y" })).toBe("{y}");
  });
});

describe("resolve()", () => {
  it("uses the address and port, and https if there is only an sslPort", () => {
    expect(hrefOf({})).toBe("http://10.0.0.1:8080/");
    expect(hrefOf({ sslPort: 8443 })).toBe("http://10.0.0.1:8080/");
    expect(hrefOf({ port: undefined, sslPort: 8443 })).toBe("https://10.0.0.1:8443/");
    expect(hrefOf({ port: undefined })).toBe("http://10.0.0.1/");
    expect(hrefOf({ address: "::1" })).toBe("http://[::1]:8080/");
  });

  it("expands {port} to the sslPort if the instance has no other port", () => {
    const uriSpec = parseUriSpec("{scheme}://{address}:{port}");
    expect(hrefOf({ port: undefined, sslPort: 8443, uriSpec })).toBe("https://10.0.0.1:8443/");
  });

  it.each([
    ["{scheme}://{address}:{port}", {}, "https://10.0.0.1:8443/"],
    ["{scheme}://{address}:{port}", { scheme: "http" }, "http://10.0.0.1:8080/"],
    ["{scheme}://{address}:{port}", { variables: { scheme: "wss" } }, "wss://10.0.0.1:8443/"],
    ["{scheme}://{address}:{port}", { variables: { port: 1 } }, "https://10.0.0.1:1/"],
    ["https://{address}:{port}", { scheme: "http" }, "https://10.0.0.1:8443/"],
    ["http://{address}:{port}", {}, "http://10.0.0.1:8080/"],
    ["https://{address}:{ssl-port}/{port}", {}, "https://10.0.0.1:8443/8080"],
    ["{scheme}://{address}:{port}/?tls={ssl-port}", { scheme: "https" }, "https://10.0.0.1:8443/?tls=8443"],
    ["https://gateway/{address}:{port}", {}, "https://gateway/10.0.0.1:8080"],
  ])("expands %s with %o to %s if the instance has both ports", (text, options, href) => {
    expect(hrefOf({ sslPort: 8443, uriSpec: parseUriSpec(text) }, options)).toBe(href);
  });

  it("chooses the port by the requested scheme", () => {
    expect(hrefOf({ sslPort: 8443 }, { scheme: "https" })).toBe("https://10.0.0.1:8443/");
    expect(hrefOf({}, { scheme: "https" })).toBe("https://10.0.0.1:8080/");
    expect(hrefOf({ sslPort: 8443 }, { scheme: "ws" })).toBe("ws://10.0.0.1:8080/");
    const uriSpec = parseUriSpec("{scheme}://{address}:{port}/v1");
    expect(hrefOf({ sslPort: 8443, uriSpec }, { scheme: "https" })).toBe("https://10.0.0.1:8443/v1");
  });

  it("uses the instance's uriSpec if it has one", () => {
    expect(
      hrefOf({ uriSpec: parseUriSpec("{scheme}://{address}:{port}/{tenant}") }, { variables: { tenant: "t" } }),
    ).toBe("http://10.0.0.1:8080/t");
    expect(hrefOf({ address: "::1", uriSpec: parseUriSpec("tcp://{address}:{port}") })).toBe("tcp://[::1]:8080");
  });

  it.for([
    ["https", "http"],
    ["HTTPS", "http"],
    ["wss", "ws"],
    ["wss", "HTTP"],
  ])("throws for the scheme %s if the uriSpec has %s", ([scheme, fixed]) => {
    const uriSpec = parseUriSpec(`${fixed}://{address}:{port}`);
    expect(() => hrefOf({ uriSpec }, { scheme })).toThrow("uriSpec must use TLS");
  });

  it("appends the path option to the instance's own path", () => {
    expect(hrefOf({}, { path: "/orders/1?x=2" })).toBe("http://10.0.0.1:8080/orders/1?x=2");
    const uriSpec = parseUriSpec("{scheme}://{address}:{port}/api");
    expect(hrefOf({ uriSpec }, { path: "orders/1" })).toBe("http://10.0.0.1:8080/api/orders/1");
    expect(hrefOf({ uriSpec }, { path: "//other/x" })).toBe("http://10.0.0.1:8080/api/other/x");
    expect(hrefOf({}, { path: "http://other/x" })).toMatch(/^http:\/\/10\.0\.0\.1:8080\//);
  });

  it.each(["123456789012", "001234567012"])("throws if the URL's host is the number %s", (address) => {
    expect(() => hrefOf({ address })).toThrow("register an IP address");
    expect(hrefOf({ address, uriSpec: parseUriSpec("http://gateway/{address}") })).toBe(`http://gateway/${address}`);
    expect(hrefOf({ address, uriSpec: parseUriSpec("tcp://{address}") })).toBe(`tcp://${address}`);
  });

  it("throws INVALID_ARGUMENT if the registration does not yield a valid URL", () => {
    for (const details of [{ address: undefined }, { address: "a b" }, { uriSpec: parseUriSpec("{unknown}") }]) {
      expect(() => hrefOf(details)).toThrow(expect.objectContaining({ code: "INVALID_ARGUMENT" }));
    }
  });
});
