import { type ConnectOptions, wireDriver } from "@quorate/core";

/**
 * Options for clients that only observe or set up a test. They use the wire driver, which has all capabilities,
 * whatever the suite's driver is.
 */
export const observing: ConnectOptions = {
  // Created lazily, because a driver is bound to the network, real or simulated, in which it was created.
  get driver() {
    return wireDriver();
  },
};
