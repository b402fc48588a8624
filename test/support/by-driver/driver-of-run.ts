import { env } from "node:process";
import type { ConnectOptions } from "@quorate/core";
import { native } from "@quorate/native";

/** Makes a suite's child processes (faults/support/worker.ts) use the suite's driver. */
export const driverOfRun: ConnectOptions = env["QUORATE_TEST_DRIVER"] === "native" ? { driver: native() } : {};
