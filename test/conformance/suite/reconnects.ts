import { a, b, type Script, type Step, script } from "../support/steps.ts";

/**
 * The changes made while `b` is disconnected. Its driver restores the watches relative to the last zxid that it saw.
 */
const meanwhile: Readonly<Record<string, readonly Step[]>> = {
  "nothing changes": [],
  "the data changes": [a.set("/n", "1")],
  "the data changes twice": [a.set("/n", "1"), a.set("/n", "2")],
  "the ACL changes": [a.setAcl("/n", [{ perms: 31, id: { scheme: "world", id: "anyone" } }])],
  "a child is created": [a.create("/n/child")],
  "a child is created and deleted": [a.create("/n/child"), a.delete("/n/child")],
  "a child changes": [a.set("/n/old", "1")],
  "the znode is deleted": [a.delete("/n/old"), a.delete("/n")],
  "the znode is recreated": [a.delete("/n/old"), a.delete("/n"), a.create("/n")],
  "a missing znode is created": [a.create("/missing")],
  "a missing znode is created and deleted": [a.create("/missing"), a.delete("/missing")],
};

const afterwards: readonly Step[] = [
  a.set("/n", "after"),
  a.create("/n/after"),
  a.create("/missing"),
  a.set("/missing", "after"),
];

const watched = {
  "one-shot watches": [
    b.exists("/missing", "watched"),
    b.exists("/n", "watched"),
    b.get("/n", "watched"),
    b.children("/n", "watched"),
  ],
  "an exists watch": [b.exists("/n", "watched"), b.exists("/missing", "watched")],
  "a data watch": [b.get("/n", "watched")],
  "a children watch": [b.children("/n", "watched")],
  "persistent watches": [b.addWatch("/n", "persistent"), b.addWatch("/missing", "recursive")],
} as const;

export const reconnects: readonly Script[] = [
  ...Object.entries(watched).flatMap(([what, steps]) =>
    Object.entries(meanwhile).map(([happening, changes]) =>
      script(
        `${what} after a disconnection in which ${happening}`,
        a.create("/n"),
        a.create("/n/old"),
        steps,
        b.away(...changes),
        afterwards,
      ),
    ),
  ),
  script(
    "triggered and removed watches are not restored",
    a.create("/n"),
    b.get("/n", "watched"),
    a.set("/n", "1"),
    b.children("/n", "watched"),
    b.removeWatches("/n", "children"),
    b.addWatch("/n", "persistent"),
    b.removeWatches("/n", "any"),
    b.away(a.set("/n", "2")),
    a.set("/n", "3"),
    a.create("/n/child"),
  ),
  script(
    "ephemeral znodes survive a reconnect",
    b.create("/e", { mode: "ephemeral" }),
    a.exists("/e", "watched"),
    b.away(a.exists("/e")),
    a.exists("/e"),
    b.ephemerals("/"),
    b.set("/e", "1"),
  ),
];
