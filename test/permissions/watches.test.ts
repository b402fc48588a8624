import { expect, test } from "vitest";
import { follow } from "../support/client/watching.ts";
import { eventually } from "../support/eventually.ts";
import { identities } from "./support/identities.ts";

const scene = identities();

test.each(["alone", "with a recursive watch set before", "with a recursive watch set after"])(
  "a children watch %s reports children that the client cannot read",
  async (how) => {
    const { alice, bob, path } = scene;
    const recursive = () => bob.watch(path, { mode: "recursive" }).ready;
    if (how.endsWith("before")) await recursive();
    const watch = bob.watch(path, { mode: "children" });
    const seen = follow(watch);
    await watch.ready;
    if (how.endsWith("after")) await recursive();
    for (const change of [() => alice.create(`${path}/a`), () => alice.delete(`${path}/a`)]) {
      const before = seen.length;
      await change();
      await eventually(() => seen.length > before);
    }
    expect(new Set(seen)).toEqual(new Set([`childrenChanged ${path}`]));
  },
);
