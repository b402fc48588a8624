import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { EmbeddedServer } from "@quorate/testing";
import { expect, test } from "vitest";

/** It needs a process of its own, in which nothing has used an AsyncLocalStorage. */
const program = `
  import { connect } from "@quorate/core";
  import { LeaderLatch } from "@quorate/leader";
  import { Queue } from "@quorate/sync";

  const client = await connect(process.argv[1], { sessionTimeoutMs: 40_000 });
  const lead = (path) => new LeaderLatch(client, path).terms().next();
  let start;
  const unrelated = (async () => {
    await new Promise((resolve) => (start = resolve));
    return lead("/unrelated");
  })();
  const queue = new Queue(client, "/queue");
  await queue.put(1);
  for await (const _ of queue.consume()) {
    start();
    const terms = [await unrelated, await lead("/nested")];
    void client.drain();
    console.log(terms.map(({ value }) => (value.signal.aborted ? "stopped" : "leading")).join());
    await client.close();
  }`;

test("during the first consume() item of a process, drain() stops only the leader of an unrelated task", async () => {
  await using server = await EmbeddedServer.start();
  const flags = ["--conditions=@quorate/source", "--import=tsx", "--input-type=module"];
  const { stdout } = await promisify(execFile)(process.execPath, [...flags, "-e", program, server.connectString]);
  expect(stdout.trim()).toBe("stopped,leading");
});
