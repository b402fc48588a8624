import { isSame } from "@quorate/document";
import { describe, expect, test } from "vitest";
import { Seeded } from "../../../../test/faults/support/seeded.ts";
import { loadCodec } from "../../src/codecs.ts";
import { type Documents, drawDocument } from "../support/documents.ts";
import { edited } from "../support/edited.ts";

/** Set QUORATE_SEED=n to run a single seed. */
const seeds =
  process.env["QUORATE_SEED"] === undefined
    ? Array.from({ length: 75 }, (_, seed) => seed + 1)
    : [Number(process.env["QUORATE_SEED"])];

type Container = Record<string, unknown> | unknown[];

/** All maps and lists in a value, including the value itself. */
function containersOf(value: unknown): Container[] {
  if (typeof value !== "object" || value === null || value instanceof Date) return [];
  return [value as Container, ...Object.values(value).flatMap(containersOf)];
}

function change(random: Seeded, draft: Container, format: Documents, isNew: string): void {
  const container = random.pick(containersOf(draft));
  // No new number equals a stored float such as 1.0: an edit that also deletes that float is ambiguous.
  const fresh = random.pick<unknown>(
    format === "properties" ? ["x", "ü: y"] : [5, 2.5, "no", "a # b\nc", [7], { x: { y: "z" } }, [{ x: 7 }]],
  );
  if (Array.isArray(container)) {
    const at = Math.floor(random.between(0, container.length + 1));
    // An array of tables accepts only tables.
    const item = format === "toml" && typeof container[0] === "object" ? { x: fresh } : fresh;
    container.splice(at, Math.floor(random.between(0, 3)), ...(random.float() < 0.6 ? [item] : []));
    return;
  }
  const key = random.pick([...Object.keys(container), isNew]);
  if (random.float() < 0.4) delete container[key];
  else container[key] = fresh;
}

/** Maps each key, and each scalar list item, to its value. */
function entriesIn(value: unknown, into = new Map<string, unknown>()): Map<string, unknown> {
  if (typeof value !== "object" || value === null || value instanceof Date) return into;
  for (const [key, item] of Object.entries(value)) {
    into.set(Array.isArray(value) && typeof item !== "object" ? String(item) : key, item);
    entriesIn(item, into);
  }
  return into;
}

describe.each<Documents>(["json", "yaml", "toml", "properties"])(
  "edit() with random changes to a random %s document",
  (format) => {
    test("writes the requested value and preserves all other lines", async () => {
      const { decode } = await loadCodec(format, { op: "open", path: "/a" });
      for (const seed of seeds) {
        const random = new Seeded(seed);
        const { text, lines } = drawDocument(random, format);
        const before = entriesIn(await decode(Buffer.from(text)));
        let wanted: unknown;
        const changed = await edited(format, text, (draft: Container) => {
          for (let i = 0; i < random.between(1, 4); i++) change(random, draft, format, `n${i}`);
          wanted = draft;
        }).catch((error: unknown) => {
          throw new Error(`seed ${seed}: ${String(error)}\n${text}\n=> ${JSON.stringify(wanted)}`);
        });
        const result = changed ?? text;
        const about = `seed ${seed}\n${text}\n=>\n${result}`;
        expect(isSame(await decode(Buffer.from(result)), wanted), about).toBe(true);
        const after = entriesIn(wanted);
        const isKept = ([name]: [string, string]): boolean =>
          after.has(name) && isSame(after.get(name), before.get(name));
        // A trailing comma depends on the next line.
        const plain = (line: string): string => line.replace(/^\uFEFF|,?\r?$/g, "");
        const left = result.split("\n").map(plain);
        expect(left, about).toEqual(expect.arrayContaining([...lines].filter(isKept).map(([, line]) => plain(line))));
        expect(result.startsWith("\uFEFF"), about).toBe(text.startsWith("\uFEFF"));
        if (text.includes("\r\n")) expect(result, about).not.toMatch(/(?<!\r)\n/);
        else expect(result, about).not.toContain("\r");
      }
    });
  },
);

describe("edit() with the YAML codec and several rounds of random changes", () => {
  /** Yields the text after each round. The second round empties the document, so that the third fills it again. */
  async function* textsAfterEdits(random: Seeded, original: string): AsyncGenerator<string> {
    const { decode } = await loadCodec("yaml", { op: "open", path: "/a" });
    let text = original;
    for (let round = 0; round < 4; round++) {
      let wanted: unknown;
      const changed = await edited("yaml", text, (draft: Container) => {
        for (let i = 0; i < 3; i++) change(random, draft, "yaml", `n${i}`);
        wanted = round === 1 ? {} : draft;
        return wanted;
      });
      text = changed ?? text;
      expect(isSame(await decode(Buffer.from(text)), wanted), text).toBe(true);
      yield text.replace(/^\uFEFF/, "");
    }
  }

  function isJson(text: string): boolean {
    try {
      JSON.parse(text);
      return true;
    } catch {
      return false;
    }
  }

  function withoutComments(text: string): string {
    return text.replaceAll(/#.*/g, "").trim();
  }

  test.each(["indented", "compact"])("keeps a JSON document valid JSON if it is %s", async (layout) => {
    for (const seed of seeds) {
      const random = new Seeded(seed);
      const { text } = drawDocument(random, "json");
      const original = layout === "compact" ? text.replaceAll(/\s/g, "") : text;
      for await (const result of textsAfterEdits(random, original)) {
        expect(isJson(result), `seed ${seed}\n${original}\n=>\n${result}`).toBe(true);
      }
    }
  });

  test("does not make a YAML document look like broken JSON", async () => {
    for (const seed of seeds) {
      const random = new Seeded(seed);
      const { text } = drawDocument(random, "yaml");
      for await (const result of textsAfterEdits(random, text)) {
        const content = withoutComments(result);
        // YAML has no other way to write an empty map.
        if (content === "{}" || !content.startsWith("{")) continue;
        expect(isJson(result), `seed ${seed}\n${text}\n=>\n${result}`).toBe(true);
      }
    }
  });
});
