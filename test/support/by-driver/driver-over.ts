import { type Driver, type Transport, wireDriver } from "@quorate/core";
import { sessionOpener } from "@quorate/core/driver";
import { inject } from "vitest";
import { loadBinding } from "../../../packages/native/src/binding/load-binding.ts";
import { NativeConnection } from "../../../packages/native/src/connection/native-connection.ts";
import { native } from "../../../packages/native/src/index.ts";

declare module "vitest" {
  interface ProvidedContext {
    /** The suites' driver, set by the project in vitest.config.ts. Default: the wire driver. */
    readonly driver?: "native";
  }
}

/** This project's driver, on a transport that the test provides. */
export function driverOver(transport: Transport): Driver {
  if (inject("driver") !== "native") return wireDriver({ transport });
  const binding = loadBinding();
  const open = sessionOpener({
    transport,
    connect: (options, events) => new NativeConnection(binding, options, events),
  });
  return { ...native(), open };
}
