import { afterAll, expect, test, vi } from "vitest";
import { loadBinding } from "../src/binding.ts";

const load = vi.hoisted(() => {
  // Test files share loaded modules, and only this file wants the mock.
  vi.resetModules();
  return vi.fn();
});
afterAll(() => void vi.resetModules());

vi.mock("node:module", async (original) => ({ ...(await original<object>()), createRequire: () => load }));

test("loadBinding() names the commands that build the addon if npm blocked its build", () => {
  load.mockThrow(Object.assign(new Error("Cannot find module 'kerberos.node'"), { code: "MODULE_NOT_FOUND" }));
  expect(loadBinding).toThrow(/npm install-scripts approve kerberos.*npm rebuild kerberos/);
});
