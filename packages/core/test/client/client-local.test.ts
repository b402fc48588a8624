import { expect, test, vi } from "vitest";
import { clientLocal } from "../../src/client/client-local.ts";

const stateOf = clientLocal("test-states", () => ({}));
const fakeClient = () => ({ closed: new Promise(() => {}) });

test("clientLocal() creates one state for each client", () => {
  const client = fakeClient();
  expect(stateOf(client)).toBe(stateOf(client));
  expect(stateOf(client)).not.toBe(stateOf(fakeClient()));
});

test("clientLocal() returns the client's state for a wrapper of that client", () => {
  const client = fakeClient();
  expect(stateOf(new Proxy(client, {}))).toBe(stateOf(client));
});

test.for([undefined, false])("clientLocal() keeps the states of two fakes apart whose `closed` is %s", (closed) => {
  const fake = { closed };
  expect(stateOf(fake)).toBe(stateOf(fake));
  expect(stateOf(fake)).not.toBe(stateOf({ closed }));
});

test("clientLocal() of a second copy of core returns the same state", async () => {
  vi.resetModules();
  const copy = await import("../../src/client/client-local.ts");
  expect(copy.clientLocal).not.toBe(clientLocal);
  const client = fakeClient();
  expect(copy.clientLocal("test-states", () => ({}))(client)).toBe(stateOf(client));
});
