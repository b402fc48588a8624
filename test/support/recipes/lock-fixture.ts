import { type Client, connect } from "@quorate/core";
import { afterAll, beforeAll, beforeEach, inject } from "vitest";
import { observing } from "../client/observing.ts";
import { ownPath } from "../servers/own-path.ts";

/** Two clients that contend, for all tests of a file. */
export interface LockFixture {
  readonly one: Client;
  readonly two: Client;
  /** Reads the servers' state, and acts as the operator. */
  readonly observer: Client;
  /** A path for this test only. */
  readonly root: string;
}

/** Sets up the clients before each test of a file. A function that `arrange` returns is called after the test. */
export function useLockFixture(arrange: (fixture: LockFixture) => void | (() => Promise<void>)): void {
  const { connectString } = inject("zookeeper");
  let one: Client;
  let two: Client;
  let observer: Client;

  beforeAll(async () => {
    [one, two, observer] = await Promise.all([
      connect(connectString),
      connect(connectString),
      connect(connectString, observing),
    ]);
  });

  afterAll(async () => {
    await Promise.all([one?.close(), two?.close(), observer?.close()]);
  });

  beforeEach(async () => {
    return arrange({ one, two, observer, root: await ownPath(observer) });
  });
}
