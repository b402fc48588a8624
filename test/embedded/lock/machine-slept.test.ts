import os from "node:os";
import { connect } from "@quorate/core";
import { Mutex } from "@quorate/lock";
import { EmbeddedServer } from "@quorate/testing";
import { afterEach, expect, it, vi } from "vitest";
import { eventually } from "../../support/eventually.ts";

afterEach(() => void vi.restoreAllMocks());

/** Simulates waking from a suspend: the wall clock and the uptime have advanced, but the monotonic clock has not. */
function wakeAfter(sleptMs: number): void {
  const [wall, uptime] = [Date.now, os.uptime];
  vi.spyOn(Date, "now").mockImplementation(() => wall() + sleptMs);
  vi.spyOn(os, "uptime").mockImplementation(() => uptime() + sleptMs / 1000);
}

it("a lease is lost after the machine sleeps longer than the session timeout, and the lock can be acquired again", async () => {
  await using server = await EmbeddedServer.start();
  await using client = await connect(server.connectString);
  const mutex = new Mutex(client, "/lock");
  const lease = await mutex.acquire();
  // Freeze the server, because a response would prove that the session is alive.
  server.freeze();
  wakeAfter(60_000);
  expect(() => lease.assertHeld()).toThrow(expect.objectContaining({ code: "LEASE_LOST", reason: "deadline-passed" }));
  expect(lease.validUntil).toBeLessThan(performance.now());
  await eventually(() => lease.signal.aborted);
  server.thaw();
  await using next = await mutex.acquire();
  next.assertHeld();
  expect(next.fencingToken).toBeGreaterThan(lease.fencingToken);
});

it("a lease stays held when the wall clock changes", async () => {
  await using server = await EmbeddedServer.start();
  await using client = await connect(server.connectString);
  await using lease = await new Mutex(client, "/lock").acquire();
  const wall = Date.now;
  for (const byMs of [3_600_000, -3_600_000]) {
    vi.spyOn(Date, "now").mockImplementation(() => wall() + byMs);
    lease.assertHeld();
    expect(lease.validUntil).toBeGreaterThan(performance.now());
  }
});
