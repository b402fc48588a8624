import { hostname } from "node:os";
import { resolve } from "node:path";
import { EmbeddedServer } from "@quorate/testing";
import { describe, expect, test } from "vitest";
import { queryServer } from "../../packages/testing/src/ensemble/ensemble-member.ts";
import { RunningProcess } from "../support/process/running-process.ts";

/** Only root can change its user id, so a preloaded module makes the lookups fail as they do for such a user. */
const preload = `
  import os from "node:os";
  import { syncBuiltinESMExports } from "node:module";
  os.userInfo = os.homedir = () => { throw new Error("ENOENT"); };
  syncBuiltinESMExports();`;
const env = { NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(preload)}`, XDG_STATE_HOME: "" };
const bin = resolve("packages/quorate/bin/quorate.js");

const start = (...args: string[]): RunningProcess => new RunningProcess(process.execPath, [bin, ...args], { env });

describe("for a user id without a passwd entry or a home directory", () => {
  test("config set records the user id as the author", async () => {
    await using server = await EmbeddedServer.start();
    const config = (...args: string[]) => start("-c", server.connectString, "config", ...args).result;
    for (const text of ["1", "2"]) expect(await config("set", "/app", text)).toMatchObject({ status: 0 });
    expect((await config("history", "/app")).stdout).toContain(`${process.getuid?.() ?? "unknown"}@${hostname()}`);
  });

  test("ensemble status looks in the directory of --dir", async () => {
    const result = await start("ensemble", "status", "--dir", "missing").result;
    expect(result).toMatchObject({ status: 3, stderr: expect.stringContaining("no ensemble in missing") });
  });

  test("the embedded server responds to envi", async () => {
    const program = `
      const { EmbeddedServer } = await import("@quorate/testing");
      console.log(String((await EmbeddedServer.start()).port));
      process.stdin.resume();`;
    await using server = new RunningProcess(process.execPath, ["--input-type=module", "-e", program], {
      env,
      isTypedTo: true,
    });
    await server.waitForOutput(/\d+\n/);
    const response = await queryServer({ host: "127.0.0.1", port: Number(server.stdout) }, "envi", 60_000);
    expect(response).toContain("\nuser.name=?\nuser.home=?\n");
  });
});
