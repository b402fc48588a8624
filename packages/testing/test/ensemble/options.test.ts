import { afterEach, expect, test, vi } from "vitest";
import { type EnsembleOptions, planEnsemble } from "../../src/ensemble/options.ts";

afterEach(() => {
  vi.unstubAllEnvs();
});

test("planEnsemble() defaults to three voting members and Docker Hub's image", () => {
  vi.stubEnv("ZK_IMAGE", undefined);
  expect(planEnsemble({})).toMatchObject({
    members: [1, 2, 3].map((id) => ({ id, role: "participant" })),
    provider: "auto",
    image: "zookeeper:3.9",
    tickTimeMs: 500,
    hasTls: false,
  });
});

test("ZK_IMAGE selects the image unless the image option is set", () => {
  vi.stubEnv("ZK_IMAGE", "mirror/zookeeper:1");
  expect(planEnsemble({}).image).toBe("mirror/zookeeper:1");
  expect(planEnsemble({ image: "other" }).image).toBe("other");
});

test("zookeeperHome selects the process provider", () => {
  expect(planEnsemble({ zookeeperHome: "/opt/zookeeper" })).toMatchObject({
    provider: "process",
    zookeeperHome: "/opt/zookeeper",
  });
});

test("observers get the ids after those of the voting members", () => {
  const { members } = planEnsemble({ nodes: 2, observers: 2 });
  expect(members.map(({ id, role }) => `${id} ${role}`)).toEqual([
    "1 participant",
    "2 participant",
    "3 observer",
    "4 observer",
  ]);
});

test("the tls option produces files and settings that config can override", () => {
  const tls = { key: "KEY\n", cert: "CERT", ca: "CA", clientAuth: "need" } as const;
  const plan = planEnsemble({ tls, config: { "ssl.protocol": "TLSv1.3", "ssl.clientAuth": "want" } });
  expect(plan.hasTls).toBe(true);
  expect(plan.files).toEqual({ "server.pem": "KEY\nCERT\n", "ca.pem": "CA" });
  expect(plan.config).toMatchObject({
    serverCnxnFactory: "org.apache.zookeeper.server.NettyServerCnxnFactory",
    "ssl.keyStore.location": "${confDir}/server.pem",
    "ssl.protocol": "TLSv1.3",
    "ssl.clientAuth": "want",
  });
});

test.each<[EnsembleOptions, RegExp]>([
  [{ nodes: 0 }, /^nodes must be .* got 0$/],
  [{ nodes: 2.5 }, /^nodes/],
  [{ observers: -1 }, /^observers/],
  [{ tickTimeMs: Number.NaN }, /^tickTimeMs/],
  [{ startTimeoutMs: 0 }, /^startTimeoutMs/],
  [{ provider: "podman" as never }, /^provider .*"podman"/],
  [{ provider: "docker", zookeeperHome: "/opt/zookeeper" }, /^option "zookeeperHome" requires the process provider/],
  [{ config: { "a=b": "c" } }, /^a key of config must be .* got "a=b"$/],
  [{ config: { secret: "one\ntwo" } }, /^config: the value of secret must be one line$/],
  [{ systemProperties: { a: "b c" } }, /^systemProperties: the value of a must be free of whitespace$/],
  [{ files: { "../escape": "" } }, /^a key of files must be .* got "..\/escape"$/],
  [{ files: { "..": "" } }, /^a key of files/],
  [{ files: { "zoo.cfg": "" } }, /^a key of files must be .* got "zoo.cfg"$/],
])("planEnsemble() rejects %j", (options, message) => {
  expect(() => planEnsemble(options)).toThrow(expect.objectContaining({ code: "INVALID_ARGUMENT" }));
  expect(() => planEnsemble(options)).toThrow(message);
});
