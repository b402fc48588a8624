import { cp, mkdtemp, readdir, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { EmbeddedServer } from "@quorate/testing";
import { afterAll, beforeAll, describe, expect, inject, test } from "vitest";
import { Consumer } from "./consumer.ts";

const bundlers = {
  "@rollup/plugin-commonjs": "29",
  "@rollup/plugin-node-resolve": "16",
  esbuild: "0.28.2",
  rollup: "4.71.1",
  webpack: "5.113.0",
};
const parsers = ["yaml@2", "smol-toml@1", "dot-properties@1"];
const bundled = [
  "protocol",
  "core",
  "document",
  "lock",
  "leader",
  "liveness",
  "config",
  "registry",
  "schedule",
  "sync",
];

const ways = ["esbuild esm", "esbuild cjs minified", "webpack esm", "rollup esm"];

let consumer: Consumer;

beforeAll(async () => {
  const wanted = inject("tarballs").filter(({ name }) => bundled.includes(name.replace("@quorate/", "")));
  consumer = await Consumer.unpack(wanted, bundlers);
  await cp("test/packaging/bundles/bundle.mjs", join(consumer.directory, "bundle.mjs"));
  await cp("test/packaging/bundles/service.ts", join(consumer.directory, "service.js"));
});

afterAll(() => consumer?.[Symbol.asyncDispose]());

/** Bundles the service, runs it from a directory that contains only the bundle, and returns its output. */
async function bundleAndRun(way: string): Promise<unknown> {
  const [bundler = "", ...format] = way.split(" ");
  const folder = await mkdtemp(join(tmpdir(), "quorate-bundle-"));
  try {
    await consumer.run(process.execPath, "bundle.mjs", bundler, "service.js", folder, ...format);
    const [program] = (await readdir(folder)).filter((file) => file.startsWith("service."));
    await using server = await EmbeddedServer.start();
    const environment = { QUORATE_CONNECT: server.connectString };
    return JSON.parse(await consumer.runWith(environment, process.execPath, join(folder, program ?? "")));
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}

const works = {
  lock: true,
  leader: true,
  liveness: true,
  registry: 8080,
  schedule: 1,
  sync: 1,
  error: [true, "NoNodeError: get /missing: no such znode (-101)"],
  renamed: [],
};

test.for(ways)("a service bundled by %s works without the parsers", async (way) => {
  const missing = (codec: string, name: string): unknown =>
    expect.stringMatching(`^MissingPackageError: codec "${codec}" needs the package ${name}: npm install ${name}`);
  expect(await bundleAndRun(way)).toEqual({
    ...works,
    config: [
      { size: 8 },
      missing("yaml", "yaml"),
      missing("toml", "smol-toml"),
      missing("properties", "dot-properties"),
    ],
  });
});

describe("with the parsers installed", () => {
  beforeAll(() => consumer.run("npm", "install", ...parsers));

  test.for(ways)("%s includes the parsers in the bundle", async (way) => {
    const config = [{ size: 8 }, { size: 8 }, { size: 8 }, { size: "8" }];
    expect(await bundleAndRun(way)).toEqual({ ...works, config });
  });
});
