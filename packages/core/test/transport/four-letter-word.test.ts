import { once } from "node:events";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { expect, onTestFinished, test, vi } from "vitest";
import type { ServerAddress } from "../../src/driver/driver.ts";
import { fourLetterWord } from "../../src/transport/four-letter-word.ts";
import { netTransport } from "../../src/transport/net-transport.ts";

const timeoutMs = 30_000;

/** Starts a loopback server that calls `respond` with the word that it receives. */
async function listen(respond: (socket: Socket, word: string) => void): Promise<ServerAddress> {
  const listener = createServer((socket) => {
    socket.on("error", () => {});
    socket.once("data", (word) => respond(socket, word.toString()));
  });
  await once(listener.listen(0, "127.0.0.1"), "listening");
  // close() waits for all connections to end, so this also checks that the client has closed its socket.
  onTestFinished(async () => void (await once(listener.close(), "close")));
  return { host: "127.0.0.1", port: (listener.address() as AddressInfo).port };
}

test("fourLetterWord() sends the word and returns a response that spans many chunks", async () => {
  const lines = Array.from({ length: 50_000 }, (_, index) => `é${index}\n`).join("");
  const server = await listen((socket, word) => socket.end(`${word}\n${lines}`));
  expect(await fourLetterWord("dump", { server, timeoutMs })).toBe(`dump\n${lines}`);
});

test("fourLetterWord() rejects if the server closes the connection without a response", async () => {
  const server = await listen((socket) => socket.end());
  await expect(fourLetterWord("srvr", { server, timeoutMs })).rejects.toThrow(/closed/);
});

test("fourLetterWord() rejects if the server does not respond within timeoutMs", async () => {
  const server = await listen(() => {});
  await expect(fourLetterWord("srvr", { server, timeoutMs: 20 })).rejects.toThrow("no response to srvr within 20 ms");
});

test("fourLetterWord() rejects with the signal's reason when it aborts", async () => {
  const controller = new AbortController();
  const reason = new Error("cancelled");
  const server = await listen(() => controller.abort(reason));
  await expect(fourLetterWord("srvr", { server, timeoutMs, signal: controller.signal })).rejects.toBe(reason);
});

test("fourLetterWord() rejects a response larger than 64 MiB", async () => {
  const server = await listen((socket) => socket.end(Buffer.alloc(64 * 1024 * 1024 + 1)));
  await expect(fourLetterWord("dump", { server, timeoutMs })).rejects.toThrow(
    "the response to dump exceeds 67108864 bytes",
  );
});

/** Gives the next name these addresses. Connections to `::1` are refused without opening a socket. */
function resolveTo(...addresses: string[]) {
  onTestFinished(() => void vi.restoreAllMocks());
  vi.spyOn(netTransport, "resolve").mockResolvedValueOnce(addresses);
  const connect = netTransport.connect.bind(netTransport);
  return vi.spyOn(netTransport, "connect").mockImplementation((target, events) => {
    if (target.address !== "::1") return connect(target, events);
    queueMicrotask(() => events.close(Object.assign(new Error("refused"), { syscall: "connect" })));
    return { destroy() {} } as ReturnType<typeof connect>;
  });
}

test("fourLetterWord() tries the other address family if the first address refuses the connection", async () => {
  const server = await listen((socket) => socket.end("imok"));
  resolveTo("::1", "127.0.0.1");
  expect(await fourLetterWord("ruok", { server, timeoutMs })).toBe("imok");
});

test.each([
  ["::1", "127.0.0.1"],
  ["127.0.0.1", "::1"],
])("fourLetterWord() reports the error of the address that has a server, among %s and %s", async (...addresses) => {
  const server = await listen((socket) => socket.end());
  resolveTo(...addresses);
  await expect(fourLetterWord("ruok", { server, timeoutMs })).rejects.toThrow(/closed/);
});

test("fourLetterWord() tries no other address after a timeout", async () => {
  const server = await listen(() => {});
  const connect = resolveTo("127.0.0.1", "::1");
  await expect(fourLetterWord("ruok", { server, timeoutMs: 20 })).rejects.toThrow("no response");
  expect(connect).toHaveBeenCalledOnce();
});
