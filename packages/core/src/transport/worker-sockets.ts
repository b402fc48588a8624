import type { ConnectionOptions } from "node:tls";
import type { Worker } from "node:worker_threads";
import type { Logger } from "../diagnostics/logger.ts";
import { sharedState } from "../runtime/realm.ts";
import type { PolledStream } from "./transport.ts";

/**
 * The thread relays bytes between each port that it receives and a socket, and posts the reason as a string when the
 * socket closes. It writes nothing before the certificate is verified. The source is a string so that bundlers have no
 * file to find.
 *
 * Each thread has its own default CA certificates. This one replaces them only if they differ from the caller's,
 * because parsing them is slow, and because the list omits OpenSSL's store (`--use-openssl-ca`).
 */
const source = `
const [net, tls, threads] = ["net", "tls", "worker_threads"].map((name) => process.getBuiltinModule("node:" + name));
let trusted;
threads.parentPort.on("message", ({ port, options, isTls, defaultCa }) => {
  let reason = "the server closed the connection";
  try {
    if (defaultCa !== undefined) {
      trusted ??= tls.getCACertificates().join();
      if (trusted !== defaultCa.join()) tls.setDefaultCACertificates?.(defaultCa);
      trusted = defaultCa.join();
    }
    (isTls ? tls : net).connect(options)
      .once(isTls ? "secureConnect" : "connect", function () {
        this.setNoDelay(true);
        port.on("message", (bytes) => this.write(bytes));
      })
      .on("data", (chunk) => port.postMessage(chunk))
      .on("error", (error) => (reason = String(error.reason ?? error.message)))
      .once("close", () => port.postMessage(reason));
  } catch (error) {
    port.postMessage(String(error.code ?? error.name));
  }
});`;

const shared = sharedState<{ users: number; worker?: Worker | undefined }>("socket-worker", () => ({ users: 0 }));

/** Loaded lazily, because few clients need it. */
function threads(): typeof import("node:worker_threads") {
  return process.getBuiltinModule("node:worker_threads");
}

/**
 * Keeps one worker thread running for all callers. It starts ahead of the exit, because a busy machine may need longer
 * to start a thread than an exit can wait.
 *
 * @returns a function to call once, when the caller no longer needs the thread
 */
export function retainSocketWorker(logger: Logger): () => void {
  const warn = (error: unknown): void =>
    logger.warn("closeOnExit cannot run its worker thread; an exit may leave the session open", { error });
  shared.users++;
  try {
    if (shared.worker === undefined) {
      const { NODE_EXTRA_CA_CERTS } = process.env;
      const env = NODE_EXTRA_CA_CERTS === undefined ? {} : { NODE_EXTRA_CA_CERTS };
      // The application's preloaded modules, such as loaders and tracers, must not run in this thread.
      shared.worker = new (threads().Worker)(source, { eval: true, execArgv: [], env, stdout: true, stderr: true });
      shared.worker.on("error", warn).unref();
    }
  } catch (error) {
    warn(error);
  }
  return () => {
    if (--shared.users > 0) return;
    void shared.worker?.terminate();
    shared.worker = undefined;
  };
}

/** Undefined before Node.js 22.15, where all threads share their default CA certificates. */
function defaultCaCertificates(): readonly string[] | undefined {
  const tls = process.getBuiltinModule("node:tls") as { getCACertificates?: () => readonly string[] };
  return tls.getCACertificates?.();
}

/** @throws if the worker thread could not be started */
export function connectInWorker(options: ConnectionOptions, isTls: boolean): PolledStream {
  if (shared.worker === undefined) throw new Error("the worker thread is not running");
  const { port1, port2 } = new (threads().MessageChannel)();
  const defaultCa = isTls && options.ca === undefined ? defaultCaCertificates() : undefined;
  shared.worker.postMessage({ port: port2, options, isTls, defaultCa }, [port2]);
  return {
    write: (bytes) => port1.postMessage(bytes),
    read() {
      const chunk = threads().receiveMessageOnPort(port1)?.message as Uint8Array | string | undefined;
      if (typeof chunk === "string") throw new Error(chunk);
      return chunk;
    },
  };
}
