import type { Capability } from "@quorate/core";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { type Feature, type RunningTarget, type Target, targets } from "../targets.ts";
import { TranscriptFile } from "./transcript-file.ts";

/** If set, records the reference's output instead of comparing with it. */
const isRecording = Boolean(process.env["QUORATE_RECORD"]);

export interface Running {
  readonly target: Target;
  /** `host:port` of each server. */
  readonly servers: readonly string[];
}

export interface TranscriptCase {
  readonly name: string;
  /** The required driver capabilities; default none. */
  readonly needs?: ReadonlySet<Capability>;
}

/** The reason to skip the case on this target. It is appended to the test's title. */
function skipReasonFor({ name, needs = new Set() }: TranscriptCase, target: Target): string | undefined {
  if (!target.isOfRecordedVersion) return "written for another version";
  const { capabilities } = target.driver();
  const missing = [...needs].filter((needed) => !capabilities.has(needed));
  if (missing.length > 0) return `needs ${missing.join(", ")}`;
  return target.differs?.[name];
}

/** Tests every case on every target that has the feature. Each result must match the recorded transcript. */
export function testTranscripts<Case extends TranscriptCase>(
  topic: string,
  cases: readonly Case[],
  feature: Feature | undefined,
  show: (example: Case, running: Running) => Promise<string>,
): void {
  const expected = new TranscriptFile(topic);
  const names = cases.map(({ name }) => name);

  test(`${topic}: every case has exactly one transcript`, () => {
    expect(new Set(names).size).toBe(names.length);
    if (!isRecording) expect(expected.names).toEqual(names);
  });

  const able = targets.filter(({ features }) => feature === undefined || features.has(feature));
  describe.each(able)(`$name: ${topic}`, (target) => {
    const writes = isRecording && target.isReference && target.isOfRecordedVersion;
    let running: RunningTarget;

    beforeAll(async () => {
      running = await target.start();
    });

    afterAll(async () => {
      await running?.[Symbol.asyncDispose]();
      if (writes) expected.save(names);
    });

    for (const example of cases) {
      const skipReason = skipReasonFor(example, target);
      test.skipIf(skipReason !== undefined)(
        skipReason === undefined ? example.name : `${example.name} (${skipReason})`,
        async () => {
          const actual = await show(example, { target, servers: running.servers });
          if (writes) expected.set(example.name, actual);
          else expect(actual).toBe(expected.get(example.name));
        },
      );
    }
  });
}
