/**
 * Replaces `@quorate/core` in the `native` project (see vitest.config.ts). It differs only in the default driver of
 * `connect()`.
 */
import { tracingChannel } from "node:diagnostics_channel";
import { type Client, type ConnectOptions, connect as connectByDefault } from "../../../packages/core/src/index.ts";
import { native } from "../../../packages/native/src/index.ts";

export * from "../../../packages/core/src/index.ts";

export async function connect(servers: string, options: ConnectOptions = {}): Promise<Client> {
  try {
    return await connectByDefault(servers, { driver: native(), ...options });
  } catch (error) {
    // Reports the error to the runner, like that of a failed operation.
    tracingChannel("quorate:operation").error.publish({ error });
    throw error;
  }
}
