import { once } from "node:events";
import { cp, mkdir, mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { afterAll, beforeAll, expect, inject, test } from "vitest";
import { runIn } from "./consumer.ts";
import type { Manifest } from "./release/checkout.ts";

const versions = ["0.1.0", "0.2.0"];
const packages: { readonly manifest: Manifest; readonly path: string; readonly tarball: Buffer }[] = [];
let published: readonly string[] = [];
let root: string;
let registryUrl: string;

/** A registry that has the `published` versions. */
const registry = createServer(({ url = "" }, response) => {
  const available = packages.filter(({ manifest }) => published.includes(manifest.version));
  const requested = decodeURIComponent(url.slice(1));
  const releases = available
    .filter(({ manifest }) => manifest.name === requested)
    .map(({ manifest, path }) => [manifest.version, { ...manifest, dist: { tarball: registryUrl + path } }]);
  const packument = {
    name: requested,
    "dist-tags": { latest: published.at(-1) },
    versions: Object.fromEntries(releases),
  };
  const tarball = available.find(({ path }) => path === requested)?.tarball;
  response.writeHead(tarball !== undefined || releases.length > 0 ? 200 : 404, { "cache-control": "no-store" });
  response.end(tarball ?? JSON.stringify(packument));
});

/** Gives the package and its dependencies on Quorate the version, and drops third-party dependencies. */
function renumber(manifest: Manifest, version: string): Manifest {
  const own = (ranges: object = {}): Record<string, string> =>
    Object.fromEntries(Object.keys(ranges).flatMap((name) => (name.startsWith("@quorate/") ? [[name, version]] : [])));
  return {
    ...manifest,
    version,
    dependencies: own(manifest.dependencies),
    peerDependencies: own(manifest.peerDependencies),
  };
}

/** Repacks only the manifests, because npm needs nothing else to resolve versions. */
beforeAll(async () => {
  root = await mkdtemp(join(tmpdir(), "quorate-next-version-"));
  for (const directory of ["package", ...versions]) await mkdir(join(root, directory));
  for (const { file } of inject("tarballs")) {
    const packed = JSON.parse(await runIn(root, {}, "tar", "-xzOf", file, "package/package.json")) as Manifest;
    for (const version of versions) {
      const manifest = renumber(packed, version);
      const path = `${version}/${basename(file).replace(packed.version, version)}`;
      await writeFile(join(root, "package/package.json"), JSON.stringify(manifest));
      await runIn(root, {}, "tar", "-czf", path, "package");
      packages.push({ manifest, path, tarball: await readFile(join(root, path)) });
    }
  }
  await once(registry.listen(0, "127.0.0.1"), "listening");
  registryUrl = `http://127.0.0.1:${(registry.address() as AddressInfo).port}/`;
});

afterAll(async () => {
  registry.close();
  await rm(root, { recursive: true, force: true });
});

async function createProject(): Promise<string> {
  const project = await mkdtemp(join(root, "project-"));
  await writeFile(join(project, "package.json"), "{}");
  return project;
}

/** Runs `npm install`, and checks that the project has one core, and no package of another version. */
async function expectToInstall(project: string, specs: string, version: string): Promise<void> {
  const flags = `--registry ${registryUrl} --cache cache --no-prefer-offline --no-update-notifier`;
  await runIn(project, {}, "sh", "-c", `npm install ${flags} ${specs}`);
  const lockfile = JSON.parse(await readFile(join(project, "package-lock.json"), "utf8"));
  const installed = Object.entries<Manifest>(lockfile.packages).filter(([path]) => path !== "");
  expect(installed.filter(([path]) => path.endsWith("@quorate/core"))).toHaveLength(1);
  expect(installed.filter(([, manifest]) => manifest.version !== version)).toEqual([]);
}

test("npm install upgrades the vendored tarballs to the next version, and leaves one core", async () => {
  const project = await createProject();
  published = [];
  for (const version of versions) {
    await rm(join(project, "vendor"), { recursive: true, force: true });
    await cp(join(root, version), join(project, "vendor"), { recursive: true });
    await expectToInstall(project, "./vendor/quorate-*.tgz", version);
  }
});

test.each([
  "quorate@latest",
  "@quorate/nestjs@latest",
  "@quorate/core@latest @quorate/lock@latest @quorate/testing@latest quorate@latest",
])("npm install %s upgrades from a registry to the next version, and leaves one core", async (specs) => {
  const project = await createProject();
  published = [];
  for (const version of versions) {
    published = [...published, version];
    await expectToInstall(project, specs, version);
  }
});
