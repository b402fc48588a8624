import { isMainThread } from "node:worker_threads";
import { type Driver, netTransport, UnsupportedError } from "@quorate/core";
import { sessionOpener } from "@quorate/core/driver";
import { loadBinding } from "./binding/load-binding.ts";
import { capabilities } from "./capabilities.ts";
import { NativeConnection } from "./connection/native-connection.ts";

/**
 * A driver that uses ZooKeeper's C client, for teams that standardise on it. It needs the npm package `zookeeper` 7.3,
 * a peer dependency that is compiled on installation. The default driver of `@quorate/core` supports more features (see
 * `capabilities`) and needs no native code.
 *
 * With the native driver, an unused watch stays on the server until it fires or the session ends. For example, a view
 * leaves such a watch if a child is deleted before the view has first read it. Also, `client.serverVersion` can be
 * `"3.5"` on any later server.
 *
 * On servers with `enableEagerACLCheck`, a forbidden write can break the native driver's connection. Pending writes
 * then reject with `CONNECTION_LOSS`.
 *
 * The C client's request ids (xids) wrap after about 2.5 billion requests of a process. That costs up to three
 * reconnects, which keep the session. Pending writes then reject with `CONNECTION_LOSS`.
 *
 * The C client connects through a relay on 127.0.0.1, which accepts only the connection that presents a random token.
 * The relay validates every frame, so a malformed response cannot crash the process. Failover, heartbeats and
 * deadlines work as in the default driver.
 *
 * @throws UnsupportedError in a worker thread, where the C client would crash the process; or if the package
 *   `zookeeper` is not installed
 */
export function native(): Driver {
  // Check this first: the binding must not even be loaded in a worker thread.
  if (!isMainThread) {
    throw new UnsupportedError(
      "the native driver does not run in worker threads, where the C client's binding would crash the process; " +
        "use the default driver (wireDriver of @quorate/core) instead",
      { op: "connect" },
    );
  }
  const binding = loadBinding();
  const open = sessionOpener({
    transport: netTransport,
    capabilities,
    connect: (options, events) => new NativeConnection(binding, options, events),
  });
  return { name: "native", capabilities, isRealTime: true, open };
}
