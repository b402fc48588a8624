import type { Operation, OperationName, Reply } from "@quorate/protocol";
import type { Capability } from "../driver/capability.ts";

/** One ZooKeeper session for the inner parts of the core: raw requests with the server's paths, never replayed. */
export interface SessionLink {
  /** Like `DriverSession.request`; after the session's end it rejects with the reason of that end. */
  request<Name extends OperationName>(operation: Operation<Name>): Promise<Reply<Name>>;
  /** The capabilities that the driver and the session's last server share. */
  readonly capabilities: ReadonlySet<Capability>;
  /** Aborts when the session ends, with a typed reason. */
  readonly signal: AbortSignal;
  /** Whether a server is serving the session right now. */
  readonly connected: boolean;
  /** Resolves at once while connected, else at the next reconnect. Rejects with the session's end or the signal's abort. */
  whenConnected(options?: { readonly signal?: AbortSignal | undefined }): Promise<void>;
}
