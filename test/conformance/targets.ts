import { type Driver, wireDriver } from "@quorate/core";
import { native } from "@quorate/native";
import { EmbeddedServer } from "@quorate/testing";
import { inject } from "vitest";
import type { RealCluster } from "./support/real-cluster.ts";
import { options, recordedVersion } from "./support/settings.ts";

/** Features that only some targets have. */
export type Feature =
  /** Several members: a session can move from one to another. */
  "members" | "sasl";

/** A combination of servers and a driver that the suite runs against. */
export interface Target {
  readonly name: string;
  /** Whether its responses define the expected results for all other targets. */
  readonly isReference: boolean;
  /** Whether it matches the transcripts' version. If not, only the version-independent tests run. */
  readonly isOfRecordedVersion: boolean;
  readonly driver: () => Driver;
  readonly features: ReadonlySet<Feature>;
  /** The cases that this driver handles differently from the server, with the reasons. */
  readonly differs?: Readonly<Record<string, string>>;
  /** The number of cases of each topic that this driver cannot run; default 0. */
  readonly unsupportedCounts?: Readonly<Record<string, number>>;
  start(): Promise<RunningTarget>;
}

export interface RunningTarget extends AsyncDisposable {
  /** `host:port` of each server. */
  readonly servers: readonly string[];
}

function realCluster({ servers, version }: RealCluster): Target {
  return {
    name: `the real cluster, ${version}`,
    isReference: true,
    isOfRecordedVersion: version === recordedVersion,
    driver: () => wireDriver(),
    features: new Set<Feature>(["members", "sasl"]),
    async start() {
      // Shared by all files. The global setup stops it.
      return { servers, async [Symbol.asyncDispose]() {} };
    },
  };
}

const embeddedServer: Target = {
  name: "the embedded server",
  isReference: false,
  isOfRecordedVersion: true,
  driver: () => wireDriver(),
  features: new Set<Feature>(["sasl"]),
  async start() {
    const server = await EmbeddedServer.start(options);
    return { servers: [server.connectString], [Symbol.asyncDispose]: () => server.close() };
  },
};

const validatesPaths = "the C client rejects such paths itself";
const byCClient = {
  "sequential creates with a dot or slash before the number": validatesPaths,
  "sequential creates with invalid paths": validatesPaths,
};

/** The suite asserts these numbers, so a lost capability cannot silently remove cases from the run. */
const unsupportedByNative = {
  acls: 18,
  creation: 9,
  errors: 8,
  paths: 20,
  reconnects: 13,
  sasl: 3,
  sessions: 4,
  stats: 4,
  transactions: 8,
  "watch-modes": 22,
  "watch-permissions": 11,
  watches: 12,
};

/** The same servers through the native driver. Unsupported cases are left out. */
function byNative(target: Target): Target {
  return {
    ...target,
    name: `${target.name}, by the native driver`,
    isReference: false,
    driver: () => native(),
    differs: byCClient,
    unsupportedCounts: unsupportedByNative,
  };
}

const cluster = inject("conformance");
const byWire: readonly Target[] = [...(cluster === null ? [] : [realCluster(cluster)]), embeddedServer];

/** To test another driver, add it here. */
export const targets: readonly Target[] = [...byWire, ...byWire.map(byNative)];
