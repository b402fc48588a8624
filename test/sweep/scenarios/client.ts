import { ignoreNoNode } from "@quorate/core/recipe";
import type { FaultName } from "../support/faults.ts";
import { partlyApplied, type Scenario } from "../support/scenario.ts";
import { textAt } from "../support/steps.ts";
import { lateWrites } from "../support/variants.ts";

const common = {
  writesOnlyDuringCalls: true,
  // Only recipes clean up after a late write.
  suffers: (fault: FaultName) => !lateWrites.includes(fault),
};

export const clientScenarios: readonly Scenario[] = [
  {
    ...common,
    name: "Client that deletes recursively",
    start:
      ({ client, other, writes }) =>
      async (round) => {
        const root = `/tree-${round}`;
        // One branch outlasts the other.
        const paths = [root, `${root}/leaf`, `${root}/branch`, `${root}/branch/leaf`];
        await Promise.all(paths.map((path) => other.create(path)));
        await writes(
          (options) => client.delete(root, { ...options, recursive: true }),
          async () => {
            const stats = await Promise.all(paths.map((path) => other.exists(path)));
            if (stats[0] === undefined) return true;
            return stats.includes(undefined) ? partlyApplied : false;
          },
        );
      },
  },
  {
    ...common,
    name: "Client that writes with a version",
    pairs: ["request-lost+abort"],
    start:
      ({ client, other, writes }) =>
      async (round) => {
        const path = `/deep-${round}/node`;
        await writes(
          (options) => client.create(path, "old", { ...options, parents: true }),
          async () => (await textAt(other, path)) === "old",
        );
        await writes(
          (options) => client.set(path, "new", { ...options, version: 0 }),
          async () => (await textAt(other, path)) === "new",
        );
        await writes(
          (options) => client.delete(path, { ...options, version: 1 }),
          async () => (await textAt(other, path)) === undefined,
        );
      },
  },
  {
    ...common,
    name: "Client that creates a protected znode",
    pairs: ["response-lost+close", "response-lost+no-auth", "request-lost+abort"],
    start:
      ({ client, other, writes }) =>
      async (round) => {
        const directory = `/jobs-${round}`;
        const creation = { mode: "persistent-sequential", protected: true, parents: true } as const;
        await writes(
          (options) => client.create(`${directory}/job-`, "", { ...options, ...creation }),
          async () => (await ignoreNoNode(other.children(directory)))?.length ?? 0,
        );
      },
  },
];
