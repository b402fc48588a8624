import { afterAll, expect, test, vi } from "vitest";
import { loadBinding } from "../src/binding/load-binding.ts";

const load = vi.hoisted(() => {
  // Test files share loaded modules, and only this file wants the mock.
  vi.resetModules();
  return vi.fn();
});
afterAll(() => void vi.resetModules());

vi.mock("node:module", async (original) => ({ ...(await original<object>()), createRequire: () => load }));

test("loadBinding() names the commands that compile the binding if npm blocked its build", () => {
  load.mockThrow(new Error("No native build was found"));
  expect(loadBinding).toThrow(/npm install-scripts approve zookeeper.*with_sock_cloexec=yes npm rebuild zookeeper/);
});

test("loadBinding() names the command that installs the binding if it is missing", () => {
  load.mockThrow(Object.assign(new Error("Cannot find module"), { code: "MODULE_NOT_FOUND" }));
  expect(loadBinding).toThrow("is not installed: run `with_sock_cloexec=yes npm install zookeeper@7.3.0`");
});
