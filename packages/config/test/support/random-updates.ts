import { isDeepStrictEqual } from "node:util";
import * as z from "zod";
import { Seeded } from "../../../../test/faults/support/seeded.ts";
import { Secret } from "./secret.ts";

// oxlint-disable-next-line typescript/no-explicit-any -- one change runs on both the stored form and the schema's output
type Loose = any;

/** A change that applies equally to a stored document and to a schema's output. */
export interface RandomUpdate {
  readonly schema: z.ZodType;
  readonly stored: Loose;
  readonly change: (document: Loose) => void;
  /** Whether the rule of `update()` lets it reject. */
  readonly isAmbiguous: boolean;
  /** Whether `written` is the stored document after the change. */
  readonly isRight: (written: unknown) => boolean;
}

export function randomUpdate(seed: number): RandomUpdate {
  const random = new Seeded(seed);
  const maybe = (): boolean => random.pick([true, false]);
  const [strips, converts, derives, redacts, sorts] = [
    maybe(),
    maybe(),
    maybe(),
    maybe(),
    random.pick([true, false, false]),
  ];
  const key = random.pick(["id", "name", "host"]);

  let generated = 0;
  const item = z
    .object({
      [key]: z.string(),
      plan: z.string(),
      share: z.number(),
      port: z.coerce.number(),
      weight: z.number().default(1),
      timeout: converts ? z.string().transform((text) => Number.parseInt(text, 10) * 1_000) : z.string(),
      password: redacts ? z.string().transform((text) => new Secret(text)) : z.string(),
    })
    .transform((data: Loose): Loose => (derives ? { ...data, label: `${data.plan}/${data.share}` } : data));
  const list = z.array(item).transform((items) => (sorts ? items.toSorted((a, b) => a.share - b.share) : items));
  const schema = z.object({
    size: z.number(),
    placeholder: z.string().transform((text) => (converts ? text.replace("$", "resolved") : text)),
    run: z.number().default(() => (derives ? ++generated : 0)),
    main: list,
    spare: list,
  });

  let count = 0;
  const newItem = (): Loose => ({
    [key]: `item${++count}`,
    plan: random.pick(["basic", "pro"]),
    share: random.pick([1, 2, 3]),
    port: random.pick([80, "81"]),
    timeout: `${count}s`,
    password: `password${count}`,
  });
  const storedItem = (): Loose => ({ ...newItem(), ...(strips && { token: `token${count}` }) });
  const items = (): Loose[] => Array.from({ length: random.pick([1, 2, 3, 6]) }, storedItem);
  const stored = { size: 1, placeholder: "$", main: items(), spare: items(), ...(strips && { owner: "ops" }) };

  const kinds = new Set<string>();
  const steps = Array.from({ length: random.pick([1, 2, 3]) }, (): RandomUpdate["change"] => {
    const name: string = random.pick(stored.main)[key];
    const [fresh, share] = [newItem(), random.pick([0, 2, 9])];
    const isChosen = (each: Loose): boolean => each[key] === name;
    const take = (document: Loose): Loose[] =>
      document.main.some(isChosen) ? document.main.splice(document.main.findIndex(isChosen), 1) : [];
    const mapChosen = (document: Loose, to: (each: Loose) => Loose): void => {
      document.main = document.main.map((each: Loose) => (isChosen(each) ? to(each) : each));
    };
    const changes: Record<string, RandomUpdate["change"]> = {
      resize: (document) => void document.size++,
      edit: (document) => mapChosen(document, (each) => Object.assign(each, { share })),
      copy: (document) => mapChosen(document, (each) => ({ ...each, share })),
      copyAll: (document) => void (document.main = document.main.map((each: Loose) => ({ ...each, plan: "free" }))),
      remove: (document) => void take(document),
      move: (document) => void document.main.push(...take(document)),
      reverse: (document) => void (document.main = document.main.toReversed()),
      transfer: (document) => void document.spare.push(...take(document)),
      add: (document) => void document.main.push({ ...fresh }),
      rename: (document) => mapChosen(document, (each) => Object.assign(each, { [key]: fresh[key] })),
      renameCopy: (document) => mapChosen(document, (each) => ({ ...each, [key]: fresh[key] })),
      replace: (document) => mapChosen(document, () => ({ ...fresh })),
    };
    const kind = random.pick(Object.keys(changes));
    kinds.add(kind);
    return changes[kind] as RandomUpdate["change"];
  });

  const change = (document: Loose): void => {
    for (const step of steps) step(document);
  };
  const expected = structuredClone(stored);
  change(expected);
  const has = (...some: string[]): boolean => some.some((kind) => kinds.has(kind));
  const copies = has("copy", "copyAll", "renameCopy");
  // A copy in a new place cannot be told from a literal, so it states its default and its coerced port.
  const asCopy = (one: Loose): Loose => (copies ? { weight: 1, ...one, port: Number(one.port) } : one);
  // The order of a list that the schema sorts has no meaning.
  const canonicalList = (each: Loose[]): unknown =>
    (sorts ? each.toSorted((a, b) => a[key].localeCompare(b[key])) : each).map(asCopy);
  const canonical = (document: Loose): unknown => ({
    ...document,
    main: canonicalList(document.main),
    spare: canonicalList(document.spare),
  });
  const moves = has("remove", "move", "reverse", "transfer");
  return {
    schema,
    stored,
    change,
    // A new item has the stored form. A spread can be traced only if its item has stripped keys.
    isAmbiguous: sorts || has("add", "replace") || (copies && moves && !strips) || (derives && (copies || moves)),
    isRight: (written) => isDeepStrictEqual(canonical(written), canonical(expected)),
  };
}
