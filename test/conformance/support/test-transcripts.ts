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

/** The reason why the target's driver cannot run the case, or undefined if it can. */
function unsupportedReason({ name, needs = new Set() }: TranscriptCase, target: Target): string | undefined {
  const { capabilities } = target.driver();
  const missing = [...needs].filter((needed) => !capabilities.has(needed));
  if (missing.length > 0) return `needs ${missing.join(", ")}`;
  return target.differs?.[name];
}

/** Tests every supported case on every target with the feature. Each result must match the recorded transcript. */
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

    const supported = cases.filter((example) => unsupportedReason(example, target) === undefined);
    const unsupported = cases.filter((example) => !supported.includes(example));
    const expectedCount = target.unsupportedCounts?.[topic] ?? 0;

    if (unsupported.length > 0 || expectedCount > 0) {
      test(`the driver cannot run exactly ${expectedCount} cases`, () => {
        const reasons = unsupported.map((example) => `${example.name} (${unsupportedReason(example, target)})`);
        expect(unsupported.length, reasons.join("\n")).toBe(expectedCount);
      });
    }

    for (const example of supported) {
      test(example.name, async ({ skip }) => {
        skip(!target.isOfRecordedVersion, "the transcripts are of another ZooKeeper version");
        const actual = await show(example, { target, servers: running.servers });
        if (writes) expected.set(example.name, actual);
        else expect(actual).toBe(expected.get(example.name));
      });
    }
  });
}
