import type { Data } from "../../arguments/arguments.ts";
import { UnsupportedError } from "../../errors/client-errors.ts";
import { NoNodeError } from "../../errors/server-errors.ts";
import { createParents } from "../../operations/creation.ts";
import { createProtected, protectedPath } from "../../operations/protected-create.ts";
import type { Created } from "../../operations/znode-types.ts";
import { coreOf, type Session } from "../../session/session.ts";
import { parentPath } from "../../znode/path.ts";
import { unlessAborted } from "../cleanup.ts";
import type { Creation } from "./options.ts";

/**
 * Creates the znode and its missing parents, and sends no create after `signal` has aborted. Unlike `session.create()`
 * with a signal, it still returns a znode that it has created, so that the caller can delete it.
 *
 * @throws the errors of any write; the signal's reason
 */
export function sendCreate(session: Session, creation: Creation, data: Data, signal: AbortSignal): Promise<Created> {
  if (creation.mode !== "ephemeral-sequential") return createWithParents(session, creation, data, signal);
  const core = coreOf(session);
  const path = protectedPath(creation.path, session["executor"].random.uuid());
  return createProtected({
    operations: session,
    path,
    create: () => createWithParents(session, { ...creation, path }, data, signal),
    owner: () => session.id,
    executor: { backOff: core.backOff.bind(core) },
    options: {},
  });
}

async function createWithParents(
  session: Session,
  { path, options }: Creation,
  data: Data,
  signal: AbortSignal,
): Promise<Created> {
  const parentOptions = { parents: "container", acl: options.acl, signal } as const;
  const createParent = (parent: string): Promise<Created> =>
    session.create(parent, undefined, { ...parentOptions, mode: "container" }).catch((error: unknown) => {
      if (!(error instanceof UnsupportedError)) throw error;
      return session.create(parent, undefined, parentOptions);
    });
  // Loop, because the server may delete an empty container before the next attempt.
  for (let denied: Error | undefined; ; denied = await createParents([parentPath(path)], createParent)) {
    try {
      return await session.create(path, data, { ...options, ...unlessAborted(signal) });
    } catch (error) {
      if (!(error instanceof NoNodeError)) throw error;
      if (denied !== undefined) throw denied;
    }
  }
}
