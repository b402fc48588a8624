import type { ConnectOptions } from "@quorate/core";
import type { Operation } from "@quorate/protocol";
import type { EmbeddedServerOptions } from "@quorate/testing";
import { type Fault, type FaultName, faults } from "./faults.ts";
import { isWrite } from "./link.ts";

/** Options of the client under test or of the server, with which every scenario runs. */
export interface Variant {
  /** The faults for which these options matter. `SWEEP=full` injects the others too. */
  readonly faults: readonly FaultName[];
  /** The faults that cannot happen with these options. */
  readonly impossible?: readonly FaultName[];
  /** The requests at which these options matter. Default, and with `SWEEP=full`: all. */
  readonly requests?: (operation: Operation, index: number) => boolean;
  readonly client?: ConnectOptions;
  readonly server?: EmbeddedServerOptions;
  readonly chroot?: string;
  readonly hasIdentities?: boolean;
  /** Whether the server cannot remove a watch. */
  readonly keepsWatches?: boolean;
}

export const allFaults = Object.keys(faults) as FaultName[];

export const lateWrites = allFaults.filter((name) => (faults[name] as Fault).moment !== undefined);

/** The request of `holdUnderFault()`. */
const isHolding = (operation: Operation): boolean => operation.op === "exists" && operation.path === "/";

const table = {
  default: { faults: allFaults.filter((name) => (faults[name] as Fault).isPartition !== true) },
  "no-wait": {
    client: { waitForSession: false },
    faults: ["expired-after", "abort", "close"],
    requests: (_, index) => index === 0,
  },
  "no-retry": { client: { retry: false }, faults: ["throttled-briefly"] },
  "read-only": { client: { readOnly: true }, faults: ["read-only"], requests: isWrite },
  // Before 3.7, a read-only member resumes a session that the ensemble is about to expire.
  "read-only-3.6": {
    client: { readOnly: true },
    server: { version: "3.6.4" },
    faults: ["read-only"],
    requests: isHolding,
  },
  chroot: { chroot: "/chroot", faults: ["response-lost"], requests: isWrite },
  identities: { hasIdentities: true, faults: ["expired-after"], requests: isWrite },
  "3.4": { server: { version: "3.4.13" }, keepsWatches: true, faults: ["response-lost"], requests: isWrite },
  keeper: {
    server: { keeper: true },
    keepsWatches: true,
    faults: ["timeout-after"],
    requests: isWrite,
    // Keeper cannot resume a session, which a late write needs.
    impossible: ["read-only", ...lateWrites],
  },
} satisfies Record<string, Variant>;

export type VariantName = keyof typeof table;
export const variants: Readonly<Record<VariantName, Variant>> = table;
