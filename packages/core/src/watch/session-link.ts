import type { Operation, OperationName, Reply } from "@quorate/protocol";
import type { Capability } from "../driver/capability.ts";

/** One ZooKeeper session, as core's internals see it. Requests use server paths and are never retried. */
export interface SessionLink {
  /** Like `DriverSession.request`. After the session has ended, rejects with the reason. */
  request<Name extends OperationName>(operation: Operation<Name>): Promise<Reply<Name>>;
  /** The capabilities that the driver and the session's last server share. */
  readonly capabilities: ReadonlySet<Capability>;
  /** Aborts when the session ends, with a typed reason. */
  readonly signal: AbortSignal;
  /** Whether the session is connected, and its deadline has not passed. */
  readonly connected: boolean;
  /** The session's last server. A read-only server has no quorum, so its state may be out of date. */
  readonly info: { readonly readOnly: boolean } | undefined;
  /** Resolves as soon as the session is connected. Rejects if the session ends or the signal aborts first. */
  whenConnected(options?: { readonly signal?: AbortSignal | undefined }): Promise<void>;
}
