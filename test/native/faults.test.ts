import { connect } from "@quorate/core";
import { EmbeddedServer, FaultProxy } from "@quorate/testing";
import { describe, expect, test } from "vitest";
import { refusingPort } from "../support/network/refusing-port.ts";
import { addressOf } from "../support/network/wire.ts";
import { provoke } from "./support/run-worker.ts";
import { type ReceivedRequest, ScriptedTcpServer, type ScriptOptions } from "./support/scripted-tcp-server.ts";

/**
 * Each bug is provoked twice: with the bare binding, to show that it exists, and with the driver, to show that the
 * workaround works. If the first test of a pair fails, the binding has fixed the bug and the workaround can be removed.
 */
interface Running extends AsyncDisposable {
  readonly connectString: string;
}

async function embedded(): Promise<Running> {
  const server = await EmbeddedServer.start();
  return { connectString: server.connectString, [Symbol.asyncDispose]: () => server.close() };
}

const freezingBytes = 10_000;

/** A server that stops responding once it has served the data of "/freezing". */
async function frozen(): Promise<Running> {
  const server = await embedded();
  await using client = await connect(server.connectString);
  await client.create("/freezing", new Uint8Array(freezingBytes));
  const proxy = await FaultProxy.listen({ target: addressOf(server.connectString) });
  const freezing = setInterval(() => {
    if (proxy.stats().replyBytes > freezingBytes) proxy.mode = "blackhole";
  }, 1);
  return {
    connectString: proxy.connectString,
    async [Symbol.asyncDispose]() {
      clearInterval(freezing);
      await proxy.close();
      await server[Symbol.asyncDispose]();
    },
  };
}

const exists = 3;
const getData = 4;
const ping = 11;
const largeBytes = 100_000;

/** Responds with `largeBytes` of data, in many small TCP segments. */
function respondSlowly({ xid, type, reply, socket }: ReceivedRequest): void {
  // A ping response would land in the middle of the large one.
  if (type === ping) return;
  if (type !== getData) return reply(xid, -101);
  const bytes = Buffer.alloc(4 + 16 + 4 + largeBytes + 68);
  bytes.writeInt32BE(bytes.length - 4, 0);
  bytes.writeInt32BE(xid, 4);
  bytes.writeInt32BE(largeBytes, 20);
  let at = 0;
  const next = (): void => {
    socket.write(bytes.subarray(at, at + 1000));
    at += 1000;
    if (at < bytes.length) setTimeout(next, 5);
  };
  next();
}

/** Responds to getData with a malformed body. */
function respondWithGarbage({ xid, type, reply }: ReceivedRequest): void {
  if (type === getData) reply(xid, 0, Buffer.from("7fffffff00", "hex"));
  else reply(xid, -101);
}

const alwaysNoNode = { respond: ({ xid, reply }: ReceivedRequest) => reply(xid, -101) };
/** Sends one unsolicited response, after the first `exists`, so that the next connection is healthy. */
function strayOnce(): ScriptOptions {
  let isDone = false;
  const respond = (request: ReceivedRequest): void => {
    alwaysNoNode.respond(request);
    if (isDone || request.type !== exists) return;
    isDone = true;
    request.reply(99);
  };
  return { respond };
}

/** The result with the bare binding: a crash, undefined behaviour, or these reports. */
type BindingResult = "dies" | "chance" | readonly object[];

const faults: readonly [
  fault: string,
  server: () => Promise<Running>,
  binding: BindingResult,
  driver: readonly object[],
][] = [
  [
    "a large response in small segments",
    () => ScriptedTcpServer.start({ respond: respondSlowly }),
    [{ code: -116 }],
    [{ bytes: largeBytes, state: "connected", isSameSession: true }],
  ],
  ["get_acl on a missing node", embedded, "dies", [{ outcome: "UNSUPPORTED", alive: true }]],
  ["closing the client from one of two triggered watchers", embedded, "dies", [{ isNotified: true, state: "closed" }]],
  ["one watcher for two clients", embedded, "dies", [{ events: 2 }]],
  ["a version that is a BigInt", embedded, "dies", [{ outcome: "ENCODING" }]],
  [
    "an unsolicited response",
    () => ScriptedTcpServer.start(strayOnce()),
    "dies",
    [{ states: ["connected", "suspended", "connected"] }],
  ],
  [
    "a malformed response",
    () => ScriptedTcpServer.start({ respond: respondWithGarbage }),
    "chance",
    [{ outcome: "CONNECTION_LOSS" }],
  ],
  [
    "a request larger than the socket buffer",
    () => ScriptedTcpServer.start({ ...alwaysNoNode, sessionTimeoutMs: 60_000 }),
    [{ outcome: "nothing" }],
    [{ outcome: "NO_NODE" }],
  ],
  ["a rejected credential", embedded, [{ code: -116 }], [{ refused: "AUTH_FAILED", isTicking: true }]],
  ["an unknown host name", refusingPort, [{ outcome: "nothing" }], [{ code: "CONNECT" }, { isTicking: true }]],
  ["a closed port", refusingPort, [{ outcome: "nothing" }], [{ code: "CONNECT", says: true }]],
  ["closing when the server is frozen", frozen, [{ isTicking: false }], [{ isTicking: true, state: "closed" }]],
  [
    "using a client that was closed twice",
    embedded,
    [{ after: "nothing" }],
    [{ unsettled: 0 }, { after: ["CLOSED", "CLOSED"] }],
  ],
  ["a blocked event loop", embedded, [{ state: 3 }], [{ isStillValid: false }, { isNew: true }]],
  [
    "an event loop blocked for two thirds of the session timeout",
    embedded,
    [{ event: "connecting" }],
    [{ states: ["connected"] }],
  ],
  ["releasing watch callbacks", embedded, [{ areKept: true }], [{ areKept: false }]],
  ["a worker thread", embedded, "dies", [{ code: "UNSUPPORTED", message: expect.stringContaining("worker threads") }]],
];

describe.concurrent.each(faults)("%s", (fault, server, binding, driver) => {
  test.skipIf(binding === "chance")("triggers the bug in the bare binding", async () => {
    await using running = await server();
    const { signal, reports, stderr } = await provoke(fault, "binding", running.connectString);
    if (binding === "dies") expect(["SIGABRT", "SIGSEGV"], stderr).toContain(signal);
    else expect(reports, stderr).toMatchObject(binding as readonly object[]);
  });

  test("is handled by the driver", async () => {
    await using running = await server();
    const { status, reports, stderr } = await provoke(fault, "driver", running.connectString);
    expect(reports, stderr).toMatchObject(driver);
    expect(status, stderr).toBe(0);
  });
});
