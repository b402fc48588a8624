import dns from "node:dns/promises";
import fs from "node:fs/promises";
import { afterEach, expect, it, vi } from "vitest";
import { findService, serversOfService } from "../../src/transport/service-records.ts";

afterEach(() => {
  vi.restoreAllMocks();
  vi.unstubAllEnvs();
});

/** Replaces the resolver. A response is a port or an error code. @returns the names that are queried */
function resolver(file: string | undefined, responses: Record<string, number | string> = {}): string[] {
  for (const name of ["LOCALDOMAIN", "RES_OPTIONS"]) vi.stubEnv(name, undefined);
  vi.spyOn(fs, "readFile").mockImplementation(async () => file ?? Promise.reject(new Error("ENOENT")));
  const queried: string[] = [];
  vi.spyOn(dns, "resolveSrv").mockImplementation(async (name) => {
    queried.push(name);
    const response = responses[name] ?? "ENOTFOUND";
    if (typeof response === "string") throw Object.assign(new Error(response), { code: response });
    return [{ name: "zk-0", port: response, priority: 0, weight: 0 }];
  });
  return queried;
}

it.each([
  ["_c._tcp.zk", "search a b\noptions ndots:5", ["_c._tcp.zk.a", "_c._tcp.zk.b", "_c._tcp.zk"]],
  ["_c._tcp.zk", "search a\noptions rotate ndots:2", ["_c._tcp.zk", "_c._tcp.zk.a"]],
  ["zk.x", "search a", ["zk.x", "zk.x.a"]],
  ["zk", "search a\noptions ndots:0", ["zk", "zk.a"]],
  ["zk.", "search a", ["zk."]],
  ["zk", "search a\ndomain b", ["zk.b", "zk"]],
  ["zk", "domain b\r\nsearch\ta. a . # c\r\n;search d", ["zk.a", "zk"]],
  ["zk", undefined, ["zk"]],
])("serversOfService(%j) with the resolv.conf %j queries %j", async (name, file, names) => {
  const queried = resolver(file);
  await expect(serversOfService(name)).rejects.toMatchObject({
    code: "CONNECT",
    message: expect.stringContaining(names.join(", ")),
  });
  expect(queried).toEqual(names);
});

it("serversOfService() prefers LOCALDOMAIN and RES_OPTIONS to resolv.conf", async () => {
  resolver("search a", { "zk.x": 1, "zk.x.a": 2, "zk.x.b": 3 });
  vi.stubEnv("LOCALDOMAIN", "b");
  vi.stubEnv("RES_OPTIONS", "ndots:2");
  expect(await serversOfService("zk.x")).toEqual([{ host: "zk-0", port: 3 }]);
});

it("serversOfService() returns the servers of the first search domain that has records", async () => {
  resolver("search a b c d", { "zk.a": "ENODATA", "zk.b": "ESERVFAIL", "zk.c": 1, "zk.d": 2 });
  expect(await serversOfService("zk")).toEqual([{ host: "zk-0", port: 1 }]);
});

it("serversOfService() skips the other search domains after a timeout, and queries the name itself", async () => {
  resolver("search a b", { "zk.a": "ETIMEOUT", "zk.b": 1, zk: 2 });
  expect(await serversOfService("zk")).toEqual([{ host: "zk-0", port: 2 }]);
});

it("findService() queries only the full name that an earlier call returned", async () => {
  const queried = resolver("search a b", { "zk.b": 1 });
  await expect(findService("zk", "zk.a")).rejects.toMatchObject({ code: "CONNECT" });
  expect(queried).toEqual(["zk.a"]);
});
