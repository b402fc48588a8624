import type { Capability } from "@quorate/core";

/** A capability without which a test fails: always, or depending on the order of events. */
export type Need = Capability | { readonly sometimes: Capability };

/** The needs by suite and by test title, including the titles of the `describe` blocks. */
type Needs = Readonly<Record<string, Readonly<Record<string, Need>>>>;

/**
 * The tests that a project's driver or servers cannot pass although no UnsupportedError is thrown, because the driver
 * behaves differently. capability-runner.ts detects the needs of all other tests.
 */
export const needs: Readonly<Record<string, Needs>> = {
  native: {
    "faults/replies": {
      // The request whose response should be lost is never sent.
      "a lost response to an applied request > a transaction reports outcome unknown and is applied once":
        "transactions",
      "a lost response to an applied request > a node watch is still armed and reports each change once":
        "persistent-watches",
      "a lost response to an applied request > a recursive watch is still armed and reports each change once":
        "persistent-watches",
      "Mutex with a lost response > a fenced write reports outcome unknown, is applied once, and keeps the lock":
        "transactions",
    },
    "integration/caches": {
      // One-shot watches merge rapid changes into one event, and cause one more read for each.
      "cache() > loads 3,000 znodes with batched reads and one watch, and rereads only changed data after a reconnect":
        "persistent-watches",
    },
    "integration/config": {
      "a watcher > leaves no watch behind": "remove-watches",
    },
    "integration/sync-barrier": {
      // On a slow machine, the wait is aborted before the watch is set.
      "a barrier > given up: no watch at the servers": { sometimes: "remove-watches" },
      "a double barrier > given up while it waits: no znode, no watch": "transactions",
    },
    "integration/transactions": {
      // The test expects one of the two to be applied, but this driver rejects both.
      "of two transactions on one version, one is applied": "transactions",
    },
    "integration/watches-modes": {
      "on a server with persistent watches > breaking out of the loop removes the watch from the server":
        "remove-watches",
    },
    "integration/watches-once": {
      "cancel() removes a one-shot watch from the server": "remove-watches",
    },
  },
  "simulated-3.5": {
    "faults/replies": {
      "a lost response to an applied request > a node watch is still armed and reports each change once":
        "persistent-watches",
      "a lost response to an applied request > a recursive watch is still armed and reports each change once":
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
    // These servers need different requests, or more of them.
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
