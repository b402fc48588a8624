import { expect, test } from "vitest";
import { TranscriptFile } from "../conformance/support/transcript-file.ts";
import { drawScene } from "../conformance/with-faults/scene.ts";
import { search } from "../conformance/with-faults/search.ts";

const recorded = new TranscriptFile("with-faults");

test.each(recorded.names)(
  "the simulation reproduces the client history that real servers produced under faults: scene %s",
  async (seed) => {
    const seen = recorded.get(seed) ?? "";
    const closest = await search(drawScene(Number(seed)), linesOf(seen));
    expect(closest.join("")).toBe(seen);
  },
);

/** Splits a transcript into steps, each with its indented events. */
function linesOf(text: string): readonly string[] {
  return text.split(/(?<=\n)(?! )/);
}
