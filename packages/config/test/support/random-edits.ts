import * as z from "zod";
import { Seeded } from "../../../../test/faults/support/seeded.ts";
import { Secret } from "./secret.ts";

// oxlint-disable-next-line typescript/no-explicit-any -- the documents have random keys
type Loose = any;

/** A stored document, its schema, and a change of that document. */
export interface RandomEdit {
  readonly schema: z.ZodType;
  readonly stored: Loose;
  readonly change: (document: Loose) => void;
}

export function randomEdit(seed: number): RandomEdit {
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

  const steps = Array.from({ length: random.pick([1, 2, 3]) }, (): RandomEdit["change"] => {
    const name: string = random.pick(stored.main)[key];
    const [fresh, share] = [newItem(), random.pick([0, 2, 9])];
    const isChosen = (each: Loose): boolean => each[key] === name;
    const take = (document: Loose): Loose[] =>
      document.main.some(isChosen) ? document.main.splice(document.main.findIndex(isChosen), 1) : [];
    const mapChosen = (document: Loose, to: (each: Loose) => Loose): void => {
      document.main = document.main.map((each: Loose) => (isChosen(each) ? to(each) : each));
    };
    const changes: Record<string, RandomEdit["change"]> = {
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
    return changes[kind] as RandomEdit["change"];
  });

  const change = (document: Loose): void => {
    for (const step of steps) step(document);
  };
  return { schema, stored, change };
}
