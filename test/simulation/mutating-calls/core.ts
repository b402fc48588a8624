import type { Client } from "@quorate/core";
import { isDefined, path, privateAcl, type Row, rowsOf } from "./row.ts";

const leaf = `${path}/a/b`;
const createLeaf = (a: Client) => a.create(leaf, "A", { parents: true });
const deleteAll = (a: Client) => a.delete("/t", { recursive: true });
const deleteTree = (b: Client) => b.delete(path, { recursive: true });

export const coreRows: readonly Row[] = rowsOf<Client>({ make: (client) => client, isWarmOnly: true }, [
  { name: "Client.delete() of a tree after its creation", write: createLeaf, call: deleteTree },
  {
    name: "Client.delete() of a tree after another child is created",
    before: createLeaf,
    write: (a) => a.create(`${path}/a/c`),
    call: deleteTree,
  },
  {
    name: "Client.create() with parents after a delete",
    before: createLeaf,
    write: deleteAll,
    call: (b) => b.create(leaf, "B", { parents: true }).then(isDefined),
  },
  {
    name: "Client.create() with parents after their creation",
    write: createLeaf,
    call: (b) => b.create(`${path}/a/c`, "B", { parents: "container" }).then(isDefined),
  },
  {
    name: "Client.create() of a protected znode after a delete",
    before: createLeaf,
    write: deleteAll,
    call: (b) =>
      b.create(`${path}/a/n-`, "B", { parents: true, protected: true, mode: "persistent-sequential" }).then(isDefined),
  },
  { name: "Client.set() after create()", write: createLeaf, call: (b) => b.set(leaf, "B").then(isDefined) },
  {
    name: "Client.setAcl() after create()",
    write: createLeaf,
    call: (b) => b.setAcl(leaf, privateAcl).then(isDefined),
  },
  {
    name: "Client.transaction() after create()",
    write: createLeaf,
    call: (b) => b.transaction().check(leaf, 0).delete(leaf).commit().then(isDefined),
  },
]);
