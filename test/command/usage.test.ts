import { readFileSync } from "node:fs";
import { afterAll, beforeAll, expect, test } from "vitest";
import { type RefusingPort, refusingPort } from "../support/network/refusing-port.ts";
import { quorate } from "./support/quorate.ts";

let closedPort: RefusingPort;

beforeAll(async () => {
  closedPort = await refusingPort();
});

afterAll(() => closedPort[Symbol.asyncDispose]());

test("quorate without a command prints help and exits with status 2", async () => {
  const { status, stderr } = await quorate([]);
  expect(status).toBe(2);
  expect(stderr).toContain("Usage: quorate");
});

test.each([
  [["bogus"], "unknown command 'bogus'"],
  [["lcok", "/x", "--", "true"], "Did you mean lock?"],
  [["ls", "--bogus"], "unknown option '--bogus'"],
  [["get"], "missing required argument 'path'"],
  [["ls", "relative"], "relative"],
  [["ls", "--connect-timeout", "10"], "a number with a unit"],
  [["watch", "/", "--mode", "bogus"], "Allowed choices are node, children, recursive"],
  [["ls", "--connect", "a b"], "must be host[:port]"],
  [["ls", "--auth-file", "/no/such/file"], "cannot read"],
])("%j is a usage error", async (args, message) => {
  const { status, stdout, stderr } = await quorate(args, { connect: closedPort.connectString });
  expect(status).toBe(2);
  expect(stdout).toBe("");
  expect(stderr).toContain(message);
});

test("every command has help with examples", async () => {
  const { status, stdout } = await quorate(["--help"]);
  expect(status).toBe(0);
  const listed = [...stdout.matchAll(/^ {2}([a-z]+) {2,}\S/gm)].map(([, name]) => name ?? "");
  const commands = listed.filter((name) => !["help", "complete", "quorate"].includes(name));
  expect(commands.length).toBeGreaterThan(15);
  await Promise.all(
    commands.map(async (name) => {
      const help = await quorate([name, "--help"]);
      expect(help.status, name).toBe(0);
      expect(help.stdout, name).toMatch(/Usage: quorate[\s\S]*\nExamples:\n {2}\S.*:\n {2}\$ quorate /);
    }),
  );
});

test("--version prints the package version", async () => {
  const { version } = JSON.parse(readFileSync("packages/quorate/package.json", "utf8"));
  expect(await quorate(["--version"])).toMatchObject({ status: 0, stdout: `${version}\n` });
});

test.each(["bash", "zsh", "fish"])("complete %s prints a completion script", async (shell) => {
  const script = await quorate(["complete", shell]);
  expect(script.status).toBe(0);
  expect(script.stdout).toContain("complete -- ");
});

test("completion offers commands, options and choices", async () => {
  expect((await quorate(["complete", "--", "loc"])).stdout).toMatch(/^lock\t.*\nlocks\t/);
  expect((await quorate(["complete", "--", "lock", "--sha"])).stdout).toMatch(/^--shared\t/);
  expect((await quorate(["complete", "--", "watch", "--mode", ""])).stdout).toMatch(/node.*\nchildren.*\nrecursive/);
  expect((await quorate(["complete", "--", "ensemble", "sta"])).stdout).toMatch(
    /status[\s\S]*start|start[\s\S]*status/,
  );
});

test("output is coloured only on a terminal or with FORCE_COLOR, and never with NO_COLOR", async () => {
  const args = ["status", "--connect", closedPort.connectString, "--timeout", "500ms"];
  expect((await quorate(args)).stdout).not.toContain("\x1b[");
  expect((await quorate(args, { env: { FORCE_COLOR: "1" } })).stdout).toContain("\x1b[");
  expect((await quorate(args, { env: { FORCE_COLOR: "1", NO_COLOR: "1" } })).stdout).not.toContain("\x1b[");
  expect((await quorate([...args, "--json"], { env: { FORCE_COLOR: "1" } })).stdout).not.toContain("\x1b[");
});

test("errors include a code with --json", async () => {
  const { stderr } = await quorate([
    "ls",
    "--json",
    "--connect-timeout",
    "200ms",
    "--connect",
    closedPort.connectString,
  ]);
  expect(JSON.parse(stderr)).toMatchObject({ error: { code: "CONNECT" } });
});
