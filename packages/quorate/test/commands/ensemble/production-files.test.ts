import { readFileSync } from "node:fs";
import { formatZooCfg, recommendedSettings } from "@quorate/testing";
import { expect, test } from "vitest";
import {
  checkPlan,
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

test("the manual shows the generated zoo.cfg and explains every setting", () => {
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

const check = (line: string) => () => checkPlan({ ...plan, servers: parseServers(line.split(" "), "participant", 1) });

test.each([
  ["localhost zk2 zk3", "other members cannot reach localhost"],
  ["zk1 127.0.0.2", "other members cannot reach 127.0.0.2"],
  ["zk1 [::1]", "other members cannot reach [::1]"],
  ["0.0.0.0 zk2", "other members cannot reach 0.0.0.0"],
  ["zk1 zk2 zk2", "zk2 is listed twice"],
  ["zk1 ZK1.:2889:3889 zk3", "ZK1. is listed twice"],
  ["zk1:2181:3888 zk2", "zk1 uses port 2181 twice"],
  ["zk1 zk2:2888:2181", "zk2 uses port 2181 twice"],
  ["zk1:2888:2888 zk2", "zk1 uses port 2888 twice"],
])("checkPlan() rejects the servers %s", (line, message) => {
  expect(check(line)).toThrow(message);
});

test.each(["zk1 zk2 zk3", "localhost", "localhost-a 127.example.org [::10]"])(
  "checkPlan() accepts the servers %s",
  (line) => {
    expect(check(line)).not.toThrow();
  },
);

test.each(["", "zk1,", "zk1/path", ":2888:3888", "zk1:2888", "zk1:0:3888", "zk1:2888:70000", "a b"])(
  "parseServers() rejects %j",
  (text) => {
    expect(() => parseServers([text], "participant", 1)).toThrow(/must be host or host:2888:3888/);
  },
);

test("planWarnings() reports low limits", () => {
  expect(planWarnings(plan)).toEqual([]);
  expect(planWarnings({ ...plan, initLimit: 2, syncLimit: 1 })).toEqual([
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
