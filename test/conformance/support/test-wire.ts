import type { Feature } from "../targets.ts";
import { testTranscripts } from "./test-transcripts.ts";
import { Wire, type WireCase } from "./wire-case.ts";

/** Tests every wire case on every target that has the feature. */
export function testWire(topic: string, cases: readonly WireCase[], feature?: Feature): void {
  testTranscripts(topic, cases, feature, async ({ run }, { servers }) => {
    const wire = new Wire(servers);
    try {
      await run(wire);
    } finally {
      wire.finish();
    }
    return wire.finish();
  });
}
