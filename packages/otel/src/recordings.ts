import type { Meter } from "@opentelemetry/api";
import { sharedState } from "@quorate/core/internal";
import type { Recipes } from "./gauges.ts";
import { type Measured, recordMetrics } from "./metrics.ts";

interface Recording {
  readonly members: Set<Measured>;
  readonly stop: () => void;
}

const recordings = sharedState("otel-recordings", () => new WeakMap<Meter, Recording>());

/**
 * Adds an instrumentation's recipes to the recording of a meter. A meter has only one, because each recording counts all
 * events of the process.
 *
 * @returns a function that removes the recipes, and stops the recording if no other instrumentation uses it
 */
export function joinRecording(meter: Meter, measured: Measured): () => void {
  const recording = recordings.get(meter) ?? startRecording(meter, measured);
  recordings.set(meter, recording);
  recording.members.add(measured);
  return () => {
    recording.members.delete(measured);
    if (recording.members.size > 0) return;
    recordings.delete(meter);
    recording.stop();
  };
}

function startRecording(meter: Meter, first: Measured): Recording {
  const members = new Set([first]);
  const union = <Recipe>(select: (member: Measured) => Recipes<Recipe>): Recipes<Recipe> => ({
    *[Symbol.iterator]() {
      for (const member of members) yield* select(member);
    },
    delete(recipe) {
      for (const member of members) select(member).delete(recipe);
    },
  });
  const stop = recordMetrics(meter, {
    observed: {
      queues: union(({ observed }) => observed.queues),
      schedules: union(({ observed }) => observed.schedules),
      services: union(({ observed }) => observed.services),
    },
    probed: {
      elections: union(({ probed }) => probed.elections),
      locks: union(({ probed }) => probed.locks),
      configs: union(({ probed }) => probed.configs),
      registrations: union(({ probed }) => probed.registrations),
    },
    pathOf(resource) {
      for (const { pathOf } of members) {
        const path = pathOf(resource);
        if (path !== undefined) return path;
      }
      return undefined;
    },
  });
  return { members, stop };
}
