import { describe, expect, it } from "vitest";
import { parseConnectString } from "../../src/client/connect-string.ts";
import { formatServer } from "../../src/driver/driver.ts";
import { InvalidArgumentError } from "../../src/errors/client-errors.ts";

function errorOf(text: unknown): InvalidArgumentError {
  try {
    parseConnectString(text as string);
  } catch (error) {
    if (error instanceof InvalidArgumentError) return error;
    throw error;
  }
  throw new Error(`expected an InvalidArgumentError for ${JSON.stringify(text)}`);
}

describe("parseConnectString()", () => {
  it.each<[text: string, servers: [host: string, port: number][], chroot?: string]>([
    ["zk", [["zk", 2181]]],
    [
      "zk1:2181,zk2:2182,zk3",
      [
        ["zk1", 2181],
        ["zk2", 2182],
        ["zk3", 2181],
      ],
    ],
    [
      " zk1 , zk2:1 ",
      [
        ["zk1", 2181],
        ["zk2", 1],
      ],
    ],
    ["10.0.0.1:65535", [["10.0.0.1", 65535]]],
    ["zk-1.example.org:02181", [["zk-1.example.org", 2181]]],
    ["under_score", [["under_score", 2181]]],
    ["zk/", [["zk", 2181]]],
    [
      "zk1,zk2:2182/app/x",
      [
        ["zk1", 2181],
        ["zk2", 2182],
      ],
      "/app/x",
    ],
    ["zk/app@1", [["zk", 2181]], "/app@1"],
    ["[::1]:2182", [["::1", 2182]]],
    ["[::1]", [["::1", 2181]]],
    ["::1", [["::1", 2181]]],
    [
      "fe80::1%eth0,[fe80::1%eth0]:1/a",
      [
        ["fe80::1%eth0", 2181],
        ["fe80::1%eth0", 1],
      ],
      "/a",
    ],
    ["2001:db8::17", [["2001:db8::17", 2181]]],
    ["[::ffff:10.0.0.1]:2181", [["::ffff:10.0.0.1", 2181]]],
    ["cafe:2181", [["cafe", 2181]]],
    ["1:2:3:4:5:6:7:8", [["1:2:3:4:5:6:7:8", 2181]]],
    ["fe80::1:abcd", [["fe80::1:abcd", 2181]]],
    [
      ",zk1,, zk2, ",
      [
        ["zk1", 2181],
        ["zk2", 2181],
      ],
    ],
    [
      "zk1:2181/app,zk2:2181/app",
      [
        ["zk1", 2181],
        ["zk2", 2181],
      ],
      "/app",
    ],
    [
      "zk1/,zk2/",
      [
        ["zk1", 2181],
        ["zk2", 2181],
      ],
    ],
    [
      "zk1,zk2/app,",
      [
        ["zk1", 2181],
        ["zk2", 2181],
      ],
      "/app",
    ],
  ])("parses %j", (text, servers, chroot = "") => {
    expect(parseConnectString(text)).toEqual({ servers: servers.map(([host, port]) => ({ host, port })), chroot });
  });

  it.each([
    ["dns-srv://_zookeeper._tcp.example.com", "_zookeeper._tcp.example.com", ""],
    [" DNS-SRV://zk.example.com./app/x ", "zk.example.com.", "/app/x"],
    ["dns-srv://zk/", "zk", ""],
  ])("parses %j as a DNS service name", (text, service, chroot) => {
    expect(parseConnectString(text)).toEqual({ servers: [], service, chroot });
  });

  it.each([
    ["", 'got ""'],
    ["   ", "must list at least one server"],
    ["/app", 'host[:port], got ""'],
    [",", "must list at least one server"],
    ["zk1/app,zk2/other", "write the chroot once"],
    ["zk1/app,zk2", "write the chroot once"],
    ["zk1,zk2/app,zk3/app", "write the chroot once"],
    ["zk1:2181/app,/app", 'host[:port], got ""'],
    ["10.0.0.1:2888:3888", 'host[:port], got "10.0.0.1:2888:3888"'],
    ["2001:db8::5:2181", "write [2001:db8::5]:2181 or [2001:db8::5:2181]"],
    ["::1:2181", "write [::1]:2181 or [::1:2181]"],
    ["zookeeper://zk1:2181", 'must not start with "zookeeper://"; use host1:2181'],
    ["zk:", 'host[:port], got "zk:"'],
    ["zk:http", 'host[:port], got "zk:http"'],
    ["cafe:babe", 'host[:port], got "cafe:babe"'],
    ["zk:2181:2182", 'host[:port], got "zk:2181:2182"'],
    ["zk:-1", 'host[:port], got "zk:-1"'],
    ["z k", 'host[:port], got "z k"'],
    ["[::1", 'host[:port], got "[::1"'],
    ["[::1]2181", 'host[:port], got "[::1]2181"'],
    ["[zk]:2181", 'host[:port], got "[zk]:2181"'],
    ["[cafe]:2181", 'host[:port], got "[cafe]:2181"'],
    ["zk:0", 'port of server "zk:0" must be from 1 to 65535, got 0'],
    ["zk:65536", 'port of server "zk:65536" must be from 1 to 65535, got 65536'],
    ["zk:99999999999999999999", "from 1 to 65535, got 99999999999999999999"],
    ["dns-srv://", 'one DNS name, as in dns-srv://_zookeeper._tcp.example.com/chroot, got ""'],
    ["dns-srv://zk:2181", 'one DNS name, as in dns-srv://_zookeeper._tcp.example.com/chroot, got "zk:2181"'],
    ["dns-srv://a,b/app", 'one DNS name, as in dns-srv://_zookeeper._tcp.example.com/chroot, got "a,b"'],
    ["dns-srv://zk//app", 'path must not have an empty component, got "//app"'],
    ["zk://zk1:2181", 'must not start with "zk://"; use host1:2181'],
    ["zk//app", 'path must not have an empty component, got "//app"'],
    ["zk/app/", 'path must not end with /, got "/app/"'],
    ["zk/../x", 'path must not have a relative component, got "/../x"'],
  ])("rejects %j and names the invalid part", (text, named) => {
    const error = errorOf(text);
    expect(error.message).toContain(named);
    expect(error).toMatchObject({ code: "INVALID_ARGUMENT", op: "connect" });
  });

  it.each([
    "user:hunter2@zk:2181",
    "hunter2@zk",
    "hunter2@zk:0",
    "zk1,user:hunter2@zk2/app",
    "zk://user:hunter2@zk:2181/app",
    "dns-srv://hunter2@zk/app",
    "//user:hunter2@zk:2181",
    "zk//hunter2@zk2/",
    "[hunter2@::1]:2181",
  ])("rejects %j without revealing a possible password", (text) => {
    const error = errorOf(text);
    expect(`${error.message} ${String(error.path)} ${error.stack}`).not.toContain("hunter2");
  });

  it.each([undefined, null, 5, {}, [[]], [["zk", 5]], [["zk", undefined]]])(
    "rejects %j, which lists no servers as strings",
    (text) => {
      expect(errorOf(text).code).toBe("INVALID_ARGUMENT");
    },
  );
});

it("formatServer() returns host:port, with brackets around an IPv6 host", () => {
  expect([formatServer({ host: "zk", port: 1 }), formatServer({ host: "::1", port: 2 })]).toEqual(["zk:1", "[::1]:2"]);
});

it("parseConnectString() reads an array as its entries joined by commas", () => {
  expect(parseConnectString(["a:1", "[::1]:2", "c/app"])).toEqual(parseConnectString("a:1,[::1]:2,c/app"));
});

describe("a connect string that starts with a quote", () => {
  it.each([
    ['"a:2181,b:2181/app"', String.raw`"/app\""`],
    [" 'a,b/app'\r", `"/app'"`],
    ["“a,b/app”", '"/app”"'],
  ])("is rejected with the chroot that %s has used", (text, chroot) => {
    expect(errorOf(text).message).toContain(
      `its znodes are under ${chroot}: to keep using them, remove only the opening`,
    );
  });

  it.each(['"a,b"', '"dns-srv://a/app"', '"a/app,b/app"'])("is rejected without advice on znodes as %s", (text) => {
    expect(errorOf(text).message).toBe("the connect string must not start with a quote; remove the quotes");
  });

  it("is rejected without showing a password", () => {
    expect(errorOf('"a,me/secret@b"').message).not.toContain("secret");
    expect(errorOf('"a,b/app?password=secret"').message).not.toContain("secret");
  });

  it("keeps its chroot once the opening quote is removed", () => {
    expect(parseConnectString('a:2181,b:2181/app"').chroot).toBe('/app"');
  });
});
