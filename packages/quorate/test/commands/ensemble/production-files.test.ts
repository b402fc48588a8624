import { readFileSync } from "node:fs";
import { formatZooCfg, recommendedSettings } from "@quorate/testing";
import { expect, test } from "vitest";
import {
  checkDistinct,
  parseServers,
  planWarnings,
  productionFiles,
} from "../../../src/commands/ensemble/production-files.ts";
import { voterWarnings } from "../../../src/commands/ensemble/warnings.ts";

const plan = {
  servers: [
    ...parseServers(["zk1", "zk2:3888:4888", "[::1]:1:2"], "participant", 1),
    ...parseServers(["zk4"], "observer", 4),
  ],
  dataDir: "/data",
  dataLogDir: "/wal",
  clientPort: 2181,
  tickTimeMs: 2000,
  initLimit: 10,
  syncLimit: 5,
};

test("productionFiles() gives each machine the same server list, and its own id and role", () => {
  const machines = productionFiles(plan, recommendedSettings, formatZooCfg);
  expect(machines.map(({ id, host, myid }) => [id, host, myid])).toEqual([
    [1, "zk1", "1\n"],
    [2, "zk2", "2\n"],
    [3, "[::1]", "3\n"],
    [4, "zk4", "4\n"],
  ]);
  for (const { zooCfg } of machines) {
    expect(zooCfg).toMatch(
      /server\.1=zk1:2888:3888\nserver\.2=zk2:3888:4888\nserver\.3=\[::1\]:1:2\nserver\.4=zk4:2888:3888:observer\n$/,
    );
    expect(zooCfg).toContain("dataDir=/data\ndataLogDir=/wal\nclientPort=2181\n");
    // These settings risk data loss or are meant only for tests.
    expect(zooCfg).not.toMatch(/forceSync|skipACL|whitelist=\*/);
  }
  expect(machines.map(({ zooCfg }) => zooCfg.includes("peerType=observer"))).toEqual([false, false, false, true]);
});

test("the production guide shows the generated zoo.cfg and explains every setting", () => {
  const hosts = ["zk1.example.org", "zk2.example.org", "zk3.example.org"];
  const written = { ...plan, servers: parseServers(hosts, "participant", 1), dataDir: "/var/lib/zookeeper" };
  const [machine] = productionFiles({ ...written, dataLogDir: "/wal/zookeeper" }, recommendedSettings, formatZooCfg);
  const guide = readFileSync("docs/operating/production.md", "utf8");
  expect(guide).toContain(`\`\`\`properties\n${machine?.zooCfg}\`\`\`\n`);
  const explained = [...guide.matchAll(/^\| `([^`]+)` /gm)].map(([, name = ""]) => name.replace(/\*|N$/, ""));
  const settings = machine?.zooCfg.trimEnd().split("\n") ?? [];
  expect(settings.filter((line) => !explained.some((name) => line.startsWith(name)))).toEqual([]);
});

test("productionFiles() configures a single server as standalone", () => {
  const [machine] = productionFiles(
    { ...plan, servers: parseServers(["zk1"], "participant", 1) },
    recommendedSettings,
    formatZooCfg,
  );
  expect(machine?.zooCfg).not.toMatch(/server\.|standaloneEnabled/);
});

test("parseServers() accepts comma-separated servers", () => {
  const servers = parseServers(["zk1,zk2:1:2", "zk3"], "participant", 1);
  expect(servers.map(({ id, host, quorumPort }) => [id, host, quorumPort])).toEqual([
    [1, "zk1", 2888],
    [2, "zk2", 1],
    [3, "zk3", 2888],
  ]);
});

test("checkDistinct() rejects a duplicate address", () => {
  const check = (...texts: string[]) => checkDistinct(parseServers(texts, "participant", 1));
  expect(() => check("zk1", "zk1:2889:3889", "zk2")).not.toThrow();
  expect(() => check("zk1", "zk2", "zk2")).toThrow("zk2:2888 is listed twice");
  expect(() => check("zk1", "zk1:2889:3888")).toThrow("zk1:3888 is listed twice");
  expect(() => check("zk1:2888:2888")).toThrow("zk1:2888 is listed twice");
});

test.each(["", "zk1,", "zk1/path", ":2888:3888", "zk1:2888", "zk1:0:3888", "zk1:2888:70000", "a b"])(
  "parseServers() rejects %j",
  (text) => {
    expect(() => parseServers([text], "participant", 1)).toThrow(/must be host or host:2888:3888/);
  },
);

test("planWarnings() reports shared hosts, loopback addresses and low limits", () => {
  expect(planWarnings(plan)).toEqual([expect.stringContaining("[::1] is not reachable from other machines")]);
  const servers = parseServers(["zk1", "zk1:1:2", "localhost", "localhost:1:2"], "participant", 1);
  const bad = planWarnings({ ...plan, servers, initLimit: 2, syncLimit: 1 });
  expect(bad).toEqual([
    expect.stringContaining("more than one server runs on zk1"),
    expect.stringContaining("more than one server runs on localhost"),
    expect.stringContaining("localhost is not reachable from other machines"),
    expect.stringContaining("initLimit x tickTime is 4000 ms"),
    expect.stringContaining("syncLimit x tickTime is 2000 ms"),
  ]);
});

test.each([
  [1, /single server/],
  [2, /even number: it tolerates no failure, the same as 1/],
  [4, /even number: it tolerates one failure, the same as 3/],
  [6, /tolerates 2 failures, the same as 5/],
  [9, /each write waits for 5/],
])("voterWarnings() warns about %i voters", (voters, text) => {
  expect(voterWarnings(voters).join()).toMatch(text);
});

test.each([3, 5, 7])("voterWarnings() accepts %i voters", (voters) => {
  expect(voterWarnings(voters)).toEqual([]);
});
