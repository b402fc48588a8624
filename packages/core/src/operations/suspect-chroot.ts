/**
 * A quote, whitespace or `#` in a chroot is valid, but usually comes from a file of settings. The client never creates
 * such a chroot: its locks would not exclude those of the processes that have the intended one.
 *
 * @module
 */
import type { MultiOperation, Operation } from "@quorate/protocol";
import { describeValue } from "../arguments/describe-value.ts";
import type { CallOptions } from "../async/deadline.ts";
import { InvalidArgumentError } from "../errors/client-errors.ts";
import { NoAuthError, NoNodeError } from "../errors/server-errors.ts";
import { type Chroot, mayHaveSecret } from "../znode/chroot.ts";

interface Reader {
  readonly chroot: Chroot;
  call(operation: Operation<"exists" | "sync">, mode: "read", options: CallOptions): Promise<unknown>;
}

/** Whether the request would create the chroot or one of its ancestors. */
export function createsChroot(operation: Operation | MultiOperation, prefix: string): boolean {
  if (operation.op === "multi") return operation.operations.some((inner) => createsChroot(inner, prefix));
  return "flags" in operation && operation.path.length <= prefix.length;
}

/** @throws InvalidArgumentError if the chroot does not exist */
export async function requireChroot(executor: Reader, { signal, timeoutMs }: CallOptions): Promise<void> {
  const path = executor.chroot.prefix;
  const exists = async (): Promise<boolean> => {
    try {
      await executor.call({ op: "exists", path, watch: false }, "read", { signal, timeoutMs });
    } catch (error) {
      if (error instanceof NoNodeError) return false;
      if (!(error instanceof NoAuthError)) throw error;
    }
    return true;
  };
  if (await exists()) return;
  // The chroot may have just been created through another server. A read-only server cannot catch up.
  await executor.call({ op: "sync", path }, "read", { signal, timeoutMs }).catch(() => {});
  if (await exists()) return;
  const name = mayHaveSecret.test(path) ? "the chroot" : `the chroot ${describeValue(path)}`;
  const advice = "remove the stray quote or comment from the connect string, or create that znode without a chroot";
  throw new InvalidArgumentError(`${name} does not exist, and has a quote, whitespace or # in its name; ${advice}`, {
    op: "connect",
  });
}
