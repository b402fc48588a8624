import { type Client, NoAuthError, NoNodeError, NotEmptyError } from "@quorate/core";

/** Deletes as much of a subtree as the client's identities may. Unlike a recursive delete, it continues after `NO_AUTH`. */
export async function deletePermitted(client: Client, path: string): Promise<void> {
  const names = (await client.children(path).catch(ignoreRejection)) ?? [];
  await Promise.all(names.map((name) => deletePermitted(client, `${path}/${name}`)));
  await client.delete(path).catch(ignoreRejection);
}

function ignoreRejection(error: unknown): undefined {
  if (error instanceof NoAuthError || error instanceof NoNodeError || error instanceof NotEmptyError) return undefined;
  throw error;
}
