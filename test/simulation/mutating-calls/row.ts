import type { Acl, Client } from "@quorate/core";
import type { World } from "@quorate/testing/simulation";

export const path = "/t/x";

/** Gives access only to the identity that both clients use. */
export const privateAcl: readonly Acl[] = [{ perms: 31, id: { scheme: "auth", id: "" } }];

export interface Scene {
  /** Connected to the leader. */
  readonly clientA: Client;
  /** Connected to the follower that lags. */
  readonly clientB: Client;
  readonly world: World;
}

/** `Saved` has the values that a step stores in the scene for later steps. */
export type Step<Recipe, Saved = object> = (recipe: Recipe, scene: Scene & Saved) => unknown;

interface Setup<Recipe, Saved> {
  /** Creates the object of client A or client B. */
  readonly make: (client: Client) => Recipe | Promise<Recipe>;
  /** Runs on A's object before the lag starts. */
  readonly before?: Step<Recipe, Saved> | undefined;
  /** Runs on B's object before the lag starts, unless that object is fresh: created after A's write. */
  readonly warm?: Step<Recipe, Saved> | undefined;
  /** Omits the run with a fresh object, for example because B has to own a znode before A's write. */
  readonly isWarmOnly?: boolean;
  /** Distinguishes rows with the same name. */
  readonly variant?: string;
}

export interface Row<Recipe = unknown, Saved = object> extends Setup<Recipe, Saved> {
  /** Starts with the method, function or inspector action that `call` calls. */
  readonly name: string;
  /** A's write. It has resolved before `call` starts, but B's server has not applied it yet. */
  readonly write: Step<Recipe, Saved>;
  /** B's call. Its result must not contain times, zxids or objects of a recipe. */
  readonly call: (recipe: Recipe, scene: Scene & Saved) => Promise<unknown>;
  /** The code of the error with which `call` rejects. Default: it resolves. */
  readonly rejects?: string;
}

/** Gives rows a common set-up, which each of them can override. */
export function rowsOf<Recipe, Saved = object>(
  setup: Setup<Recipe, Saved>,
  rows: readonly (Omit<Row<Recipe, Saved>, "make"> & Partial<Setup<Recipe, Saved>>)[],
): Row[] {
  return rows.map((row) => ({ ...setup, ...row }) as unknown as Row);
}

/** The method, function or inspector action that a row tests. */
export const subjectOf = ({ name }: Row): string => name.replace(/[( ].*/, "");

export const isDefined = (result: unknown): boolean => result !== undefined;

export const valueIn = ({ value }: { readonly value: unknown }): unknown => value;

/** The znodes of a subtree, parents first. */
export async function readTree(
  client: Client,
  root: string,
): Promise<{ path: string; data: Buffer; acl: readonly Acl[] }[]> {
  if (!(await client.exists(root))) return [];
  const [{ data }, { acl }, names] = await Promise.all([client.get(root), client.getAcl(root), client.children(root)]);
  const below = await Promise.all(names.map((name) => readTree(client, `${root}/${name}`)));
  return [{ path: root, data: Buffer.from(data ?? []), acl }, ...below.flat()];
}
