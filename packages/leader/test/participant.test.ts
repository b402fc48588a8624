import { describe, expect, it } from "vitest";
import { candidateName, idOf, isOutranked, latchQueue, priorityOf } from "../src/participants.ts";

const queue = latchQueue("/l");
const uuid = "_c_0b4bd7f4-5d3c-4c5b-8f0a-3a2f5d1c9e77-";

describe("candidate names", () => {
  it("candidateName() returns Curator's name without a priority, and a prefixed name with one", () => {
    expect(candidateName(undefined, queue)).toBe("latch-");
    expect(candidateName(0, queue)).toBe("p0-latch-");
    expect(candidateName(-3, queue)).toBe("p-3-latch-");
  });

  it("priorityOf() parses the priority, and returns 0 if there is none", () => {
    for (const priority of [0, 7, -3, Number.MAX_SAFE_INTEGER]) {
      expect(priorityOf(`${uuid}${candidateName(priority, queue)}0000000012`)).toBe(priority);
    }
    expect(priorityOf(`${uuid}p4-latch--2147483648`)).toBe(4);
    expect(priorityOf(`${uuid}latch-0000000012`)).toBe(0);
    expect(priorityOf("p5-config")).toBe(0);
  });
});

describe("isOutranked()", () => {
  const names = [`${uuid}p2-latch-0000000001`, `${uuid}latch-0000000002`, `${uuid}p-1-latch-0000000003`];

  it("is true only if a contender has a strictly higher priority", () => {
    expect(isOutranked(1, names, queue)).toBe(true);
    expect(isOutranked(2, names, queue)).toBe(false);
    expect(isOutranked(-1, names.slice(1), queue)).toBe(true);
    expect(isOutranked(0, names.slice(1), queue)).toBe(false);
  });

  it("ignores children that are not candidates", () => {
    expect(isOutranked(1, [`${uuid}p9-lock-0000000001`, "p9-latch-"], queue)).toBe(false);
  });
});

it("idOf() decodes UTF-8, and returns an empty string for null", () => {
  expect(idOf(Buffer.from("wörker"))).toBe("wörker");
  expect(idOf(null)).toBe("");
});
