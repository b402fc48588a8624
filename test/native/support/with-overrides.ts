import { type Driver, netTransport, type Transport } from "@quorate/core";
import { sessionOpener } from "@quorate/core/driver";
import { native } from "@quorate/native";
import type { Binding, Handle } from "../../../packages/native/src/binding/binding.ts";
import { loadBinding } from "../../../packages/native/src/binding/load-binding.ts";
import { NativeConnection } from "../../../packages/native/src/connection/native-connection.ts";

/**
 * The native driver with some members of each C client overridden, to provoke behaviour that no server can.
 *
 * @param alter returns the members to override
 */
export function withOverrides(alter: (handle: Handle) => Partial<Handle>, transport: Transport = netTransport): Driver {
  const Real = loadBinding();
  const binding = function binding(): Handle {
    const handle = new Real();
    const own = alter(handle);
    return new Proxy(handle, {
      get(target, name) {
        if (name in own) return Reflect.get(own, name);
        const value: unknown = Reflect.get(target, name, target);
        return typeof value === "function" ? value.bind(target) : value;
      },
      set: (target, name, value) => Reflect.set(target, name, value, target),
    });
  } as unknown as Binding;
  const driver = native();
  const open = sessionOpener({
    transport,
    capabilities: driver.capabilities,
    connect: (options, events) => new NativeConnection(binding, options, events),
  });
  return { ...driver, open };
}
