import type { Client } from "@quorate/core";

/** Puts an item as formats 1 and 2 did, under a name that can repeat. */
export async function putLegacy(client: Client, directory: string, data: string | Uint8Array): Promise<string> {
  const { path } = await client.create(`${directory}/q0-`, data, {
    mode: "persistent-sequential",
    parents: "container",
  });
  return path.slice(directory.length + 1);
}

/** Copies the items of a queue as `quorate export` and `import` do: the names stay, and the counter restarts. */
export async function exported(client: Client, queue: string): Promise<(to: string) => Promise<void>> {
  const names = await client.children(`${queue}/items`);
  const znodes = await Promise.all(names.map((name) => client.get(`${queue}/items/${name}`)));
  return async (to) => {
    for (const [at, name] of names.entries()) {
      await client.create(`${to}/items/${name}`, znodes[at]?.data, { parents: "container" });
    }
  };
}
