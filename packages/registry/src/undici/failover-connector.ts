// oxlint-disable-next-line no-restricted-imports -- undici opens the socket, and this module only limits its handshake
import { isIP, type Socket } from "node:net";
import { timers } from "@quorate/core/internal";
import { Agent, buildConnector, errors, Pool } from "undici";

/** Allows for one lost SYN, which Linux retransmits after a second. */
const failoverMs = 1_200;

/** Callers receive these errors, so no subclass or property distinguishes them from undici's own. */
const givenUpErrors = new WeakSet<Error>();

/** Each pool gets its own connector, because undici 8 opens a second pool for requests that must not use HTTP/2. */
export function failoverAgent(canFailOver: (origin: string) => boolean): Agent {
  return new Agent({
    factory: (origin, options: Pool.Options) =>
      new Pool(origin, { ...options, connect: failoverConnector(options, () => canFailOver(String(origin))) }),
  });
}

/**
 * A host that has vanished does not refuse connections. If another instance can take the request, this limits the TCP
 * handshake, which the host's kernel answers. DNS and TLS can be slow in a healthy service, and keep undici's limit.
 */
function failoverConnector({ allowH2 }: Pool.Options, canFailOver: () => boolean): buildConnector.connector {
  const connect = buildConnector(allowH2 === undefined ? {} : { allowH2 });
  // Over TLS, undici 8 connects for one queued request at a time. They share a timeout, or their waits would add up.
  let failure: Error | undefined;
  return (options, callback) => {
    if (failure !== undefined && canFailOver()) return queueMicrotask(callback.bind(undefined, failure, null));
    const socket = connect(options, callback) as unknown as Socket;
    const giveUp = (): void => {
      if (!socket.connecting || !canFailOver()) return;
      failure = new errors.ConnectTimeoutError(`connecting to ${options.host} timed out after ${failoverMs} ms`);
      givenUpErrors.add(failure);
      timers.setImmediate(() => (failure = undefined));
      socket.destroy(failure);
    };
    // After a blocked event loop, timers run before the socket's events.
    const limit = (): void => {
      const timer = timers.setTimeout(() => timers.setImmediate(giveUp), failoverMs);
      const cancel = (): void => timers.clearTimeout(timer);
      socket.once("connect", cancel).once("close", cancel);
    };
    if (isIP(options.hostname) === 0) socket.once("lookup", limit);
    // Node.js sends the SYN in the next tick, and the caller may block the event loop until then.
    else timers.nextTick(limit);
  };
}

/** Whether a handshake was given up for another instance, although its host may only be busy. */
export function wasGivenUp(error: Error): boolean {
  return givenUpErrors.has(error);
}
