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
    "virtual-time/client-and-lock/lost-responses": {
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
      "cache() > loads 3,000 znodes with one watch, and batches the reads of the load and of a reconnect":
        "persistent-watches",
    },
    "integration/all-backends/config": {
      "ConfigWatcher > close() removes all watches from the servers": "remove-watches",
    },
    "integration/sync/barrier": {
      // On a slow machine, the wait is aborted before the watch is set.
      "Barrier > wait() removes its watch from the server after a timeout": { sometimes: "remove-watches" },
      "DoubleBarrier > a cancelled enter() leaves no znode or watch": "transactions",
    },
    "integration/client/transactions": {
      // The test expects one of the two to be applied, but this driver rejects both.
      "only one of two concurrent transactions on the same version is applied": "transactions",
    },
    "integration/client/watches-modes": {
      "on a server with persistent watches > breaking out of the loop removes the watch from the server":
        "remove-watches",
    },
    "integration/client/watches-once": {
      "cancel() removes a one-shot watch from the server": "remove-watches",
    },
  },
  "embedded-keeper": {
    "integration/all-backends/config": {
      "ConfigWatcher > close() removes all watches from the servers": "remove-watches",
    },
    "integration/all-backends/liveness": {
      "Group > members() lists the members oldest first, and isPresent reflects membership": "null-data",
    },
    "integration/all-backends/lock": {
      "on the wire > acquire() takes one round trip, and release() takes one more": "create2",
      "on the wire > acquire() sends its create and its listing in one socket write": "create2",
      "on the wire > the next waiter sends no request when the holder releases the lock": "create2",
      "on the wire > only the first acquire() sends requests to create missing parents": "containers",
    },
    "integration/registry/discover": {
      "discover() > shares one server-side watch among the views of a service, and removes it with the last one":
        "persistent-watches",
      "discover() > rejects invalid arguments, and leaves no watch behind after an abort": "remove-watches",
    },
    "integration/lock/kinds/semaphore": {
      "on the wire > acquire() of free permits takes two round trips, whatever their number": "create2",
    },
    "integration/sync/barrier": {
      // On a slow machine, the wait is aborted before the watch is set.
      "Barrier > wait() removes its watch from the server after a timeout": { sometimes: "remove-watches" },
      "DoubleBarrier > a cancelled enter() leaves no znode or watch": { sometimes: "remove-watches" },
    },
  },
  "simulated-3.5": {
    "virtual-time/client-and-lock/lost-responses": {
      "a lost response to an applied request > a node watch is still armed and reports each change once":
        "persistent-watches",
      "a lost response to an applied request > a recursive watch is still armed and reports each change once":
        "persistent-watches",
    },
  },
  "zookeeper-3.4": {
    "integration/all-backends/config": {
      "ConfigWatcher > close() removes all watches from the servers": "remove-watches",
      "ConfigTree > applies each transaction atomically across layers during bursts of changes": {
        sometimes: "multi-read",
      },
    },
    // These servers need different requests, or more of them.
    "integration/all-backends/lock": {
      "on the wire > acquire() takes one round trip, and release() takes one more": "create2",
      "on the wire > acquire() sends its create and its listing in one socket write": "create2",
      "on the wire > the next waiter sends no request when the holder releases the lock": "create2",
      "on the wire > only the first acquire() sends requests to create missing parents": "containers",
    },
    "integration/client/operations": {
      'on a client > create() > with parents: "container" creates the ancestors with createContainer requests':
        "containers",
      'on a session > create() > with parents: "container" creates the ancestors with createContainer requests':
        "containers",
      "ensembleConfig() lists the three voting members": "reconfig",
    },
  },
};
