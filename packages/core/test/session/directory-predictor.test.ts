import { afterEach, beforeEach, expect, it, vi } from "vitest";
import { ContainerSweeper } from "../../src/session/container-sweeper.ts";
import { DirectoryPredictor } from "../../src/session/directory-predictor.ts";
import { openAcl } from "../../src/znode/acl.ts";

const request = vi.fn(() => new Promise<never>(() => {}));
let predictor: DirectoryPredictor;

beforeEach(() => {
  vi.useFakeTimers({ toFake: ["performance"] });
  predictor = new DirectoryPredictor({ request }, new ContainerSweeper());
});

afterEach(() => {
  vi.useRealTimers();
});

function createNewKeys(): void {
  for (let key = 0; key < 10; key++) predictor.created(`/locks/new-${key}`);
}

function isPredicted(directory: string): boolean {
  request.mockClear();
  predictor.predict(`${directory}/lock-`, null, openAcl);
  predictor.send();
  return request.mock.calls.length > 0;
}

it("predict() skips a directory for three seconds after a contender has last found it", () => {
  createNewKeys();
  predictor.found("/locks/a");
  predictor.found("/locks/b");
  vi.advanceTimersByTime(2_999);
  expect(isPredicted("/locks/a")).toBe(false);
  predictor.found("/locks/b");
  vi.advanceTimersByTime(1);
  expect([isPredicted("/locks/a"), isPredicted("/locks/b")]).toEqual([true, false]);
});

it("found() remembers at most 10,000 of a million directories", () => {
  createNewKeys();
  for (let key = 0; key < 1_000_000; key++) predictor.found(`/locks/${key}`);
  expect([isPredicted("/locks/989999"), isPredicted("/locks/999999")]).toEqual([true, false]);
});

it("found() remembers nothing before the first new key", () => {
  predictor.found("/locks/a");
  createNewKeys();
  expect(isPredicted("/locks/a")).toBe(true);
});

it("found() forgets everything after three seconds without a new key", () => {
  createNewKeys();
  vi.advanceTimersByTime(2_000);
  predictor.found("/locks/a");
  vi.advanceTimersByTime(1_000);
  predictor.found("/locks/b");
  expect([isPredicted("/locks/a"), isPredicted("/locks/b")]).toEqual([true, true]);
});
