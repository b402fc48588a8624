import { devNull } from "node:os";
import { expect, onTestFinished, test } from "vitest";
import { ProcessMember } from "../../src/ensemble/process/member.ts";

test("ProcessMember.start() starts one process if two calls overlap", async () => {
  const command = () => ({ program: process.execPath, args: ["--version"], logFile: devNull });
  const pids: (number | undefined)[] = [];
  const onPidChange = (): void => void pids.push(member.pid);
  const member = new ProcessMember(1, { java: "", classPath: "" }, command, { client: 1, secure: 2 }, onPidChange);
  onTestFinished(() => member.kill());
  await Promise.all([member.start(), member.start()]);
  expect(pids).toHaveLength(1);
});
