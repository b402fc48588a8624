import type { Seeded } from "../../faults/support/seeded.ts";

/** The data of znodes, by their path below Spring's root. */
export type Znodes = Readonly<Record<string, string | null>>;

const labels = ["labels.a", "labels.b-c", "labels.404", "labels[x.y]", "labels[名]"];
const keys = ["title", "maxSize", "db.host", "db.port", "db.pool.min", "db.pool.max", ...labels];
const oddValues = ["", null, "größe 日本 😀", " padded\n", '"quoted"', "a,b", '{"a":1}', "007", "false", "C:\\dir"];

/** Properties for java/spring-config/Settings.java in most of the contexts. Each dot of a key may become a slash. */
export function randomSpringTree(random: Seeded, contexts: readonly string[]): Znodes {
  const znodes: Record<string, string | null> = {};
  const value = (): string | null =>
    random.float() < 0.3 ? random.pick(oddValues) : `v${Math.floor(random.between(0, 10_000))}`;
  const indexes = (...lengths: number[]): number[] => Array.from({ length: random.pick(lengths) }, (_, index) => index);
  for (const context of contexts.filter(() => random.float() < 0.75)) {
    const add = (key: string, data = value()): void => {
      znodes[`${context}/${`app.${key}`.replaceAll(".", () => random.pick([".", "/"]))}`] = data;
    };
    for (const key of keys) if (random.float() < 0.25) add(key);
    const hosts = random.pick(["hosts", "hosts[#]", "hosts.#", "hosts.[#]"]);
    if (hosts === "hosts") add(hosts, random.pick(["", "one", "a, b", "a,,b,"]));
    else for (const index of indexes(0, 0, 1, 2, 3)) add(hosts.replace("#", String(index)));
    for (const user of indexes(0, 0, 0, 1, 2)) {
      add(`users[${user}].name`);
      for (const role of indexes(0, 1, 2)) add(`users[${user}].roles[${role}]`);
    }
  }
  return znodes;
}
