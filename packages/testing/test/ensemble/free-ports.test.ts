import { expect, test, vi } from "vitest";
import { isFree } from "../../src/ensemble/free-ports.ts";

/** Simulates another process that starts its search at the same block. */
async function reservationOfAnother() {
  vi.resetModules();
  const { PortReservation } = await import("../../src/ensemble/free-ports.ts");
  return new PortReservation();
}

test("two reservations never return the same port", async () => {
  await using one = await reservationOfAnother();
  await using other = await reservationOfAnother();
  const ports = [...(await one.take(100)), ...(await other.take(100)), ...(await one.take(100))];
  expect(new Set(ports).size).toBe(300);
  expect(await Promise.all(ports.map(isFree))).toEqual(ports.map(() => true));
});

test("the ports of a disposed reservation can be reserved again", async () => {
  const one = await reservationOfAnother();
  const ports = await one.take(10);
  await one[Symbol.asyncDispose]();
  await using other = await reservationOfAnother();
  expect(await other.take(10)).toEqual(ports);
});
