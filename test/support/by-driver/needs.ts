import type { Capability } from "@quorate/core";

/** What a test needs. Without it, it fails: always, or where the order of events is against it. */
export type Need = Capability | { readonly sometimes: Capability };

/** What tests need, by suite and name (with the groups it is in). */
type Needs = Readonly<Record<string, Readonly<Record<string, Need>>>>;

/**
 * Tests that a project's driver or servers cannot pass: what they cannot do there they do not refuse, they do something else or leave it undone,
 * and are known to. The other tests show by themselves what they need (capability-runner.ts).
 */
export const needs: Readonly<Record<string, Needs>> = {
  native: {
    "faults/replies": {
      // The answer that is to be lost is to a request that is never made.
      "the servers apply it, the answer is lost > transaction: unknown, applied once": "transactions",
      "the servers apply it, the answer is lost > arming a watch, mode node: armed, and each change is told once":
        "persistent-watches",
      "the servers apply it, the answer is lost > arming a watch, mode recursive: armed, and each change is told once":
        "persistent-watches",
      "a mutex, the answer lost > to a fenced write: unknown, applied once, the lock still held": "transactions",
    },
    "integration/caches": {
      // One-shot watches tell changes in quick succession as one, and read once more for each.
      "a cache > of thousands of znodes opens in a few round trips with one watch, and compares without reading data again":
        "persistent-watches",
    },
    "integration/config": {
      "a watcher > leaves no watch behind": "remove-watches",
    },
    "integration/sync-barrier": {
      // On a slow machine the wait is given up before there is a watch.
      "a barrier > given up: no watch at the servers": { sometimes: "remove-watches" },
      "a double barrier > given up while it waits: no znode, no watch": "transactions",
    },
    "integration/transactions": {
      // By the server's word one of two is applied; here both are refused.
      "of two transactions on one version, one is applied": "transactions",
    },
    "integration/watches-modes": {
      "on a server with persistent watches > nothing is left at the server when the loop is left": "remove-watches",
    },
    "integration/watches-once": {
      "cancelled, it leaves no watch at the server": "remove-watches",
    },
  },
  "simulated-3.5": {
    "faults/replies": {
      "the servers apply it, the answer is lost > arming a watch, mode node: armed, and each change is told once":
        "persistent-watches",
      "the servers apply it, the answer is lost > arming a watch, mode recursive: armed, and each change is told once":
        "persistent-watches",
    },
  },
  "zookeeper-3.4": {
    "integration/config": {
      "a watcher > leaves no watch behind": "remove-watches",
      "a tree > sees each transaction whole, in all layers, while changes come in bursts": {
        sometimes: "multi-read",
      },
    },
    // One request there is another one here, or two.
    "integration/lock": {
      "on the wire > acquiring takes one round trip, releasing one more": "create2",
      "on the wire > both requests of an acquisition leave in one write": "create2",
      "on the wire > a hand-over costs the next in line nothing: no second listing": "create2",
      "on the wire > missing parents cost one more round trip each way, once": "containers",
    },
    "integration/operations": {
      'through a client > create > parents: "container" makes them by the one request that makes containers':
        "containers",
      'through a session > create > parents: "container" makes them by the one request that makes containers':
        "containers",
      "ensembleConfig: the three voting members": "reconfig",
    },
  },
};
