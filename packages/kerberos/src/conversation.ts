import { AuthFailedError, type SaslConversation } from "@quorate/core";
import { ErrorCode, messageOf } from "@quorate/core/internal";
import type { SecurityContext } from "./binding.ts";
import { enqueueCall } from "./call-queue.ts";

/** The bit of "no security layer" in the server's offer and the client's choice. ZooKeeper supports no other layer. */
const noSecurityLayer = 1;

/** The client's side of SASL GSSAPI (RFC 4752), for a context that has produced its first token. */
export function gssapiConversation(
  context: SecurityContext,
  firstToken: string | null,
  signal: AbortSignal,
): SaslConversation["run"] {
  const call = <T>(gssapiCall: () => Promise<T>): Promise<T> =>
    enqueueCall(signal, gssapiCall).catch((cause: unknown) => {
      throw new Error(`cannot verify the server's Kerberos token: ${messageOf(cause)}`, { cause });
    });

  return async (exchange) => {
    async function challengeAfter(token: string | null): Promise<string> {
      const challenge = await exchange(Buffer.from(token ?? "", "base64"));
      if (challenge === null) throw authFailed("the server does not offer SASL authentication with Kerberos");
      return Buffer.from(challenge).toString("base64");
    }

    let challenge = await challengeAfter(firstToken);
    while (!context.contextComplete) {
      const proof = challenge;
      challenge = await challengeAfter(await call(() => context.step(proof)));
    }
    const [offeredLayers = 0] = Buffer.from(await call(() => context.unwrap(challenge)), "base64");
    if ((offeredLayers & noSecurityLayer) === 0) {
      throw authFailed(
        "the server requires a SASL integrity or privacy layer, which the ZooKeeper protocol does not support",
      );
    }
    const choice = Buffer.from([noSecurityLayer, 0, 0, 0]).toString("base64");
    await exchange(Buffer.from(await call(() => context.wrap(choice)), "base64"));
  };
}

/** An error that closes the client. */
export function authFailed(reason: string, cause?: unknown): AuthFailedError {
  return new AuthFailedError(ErrorCode.AUTH_FAILED, { op: "sasl", reason, cause });
}
