import { wireDriver } from "@quorate/core";
import { EmbeddedServer } from "@quorate/testing";
import { describe, expect, test } from "vitest";
import { addressOf } from "../support/network/wire.ts";
import { startEnsemble } from "../support/servers/ensembles.ts";
import { homeOfRelease } from "../support/servers/releases.ts";
import { watchPermissions } from "./suite/watch-permissions.ts";
import { perform } from "./support/perform.ts";
import { superUser, tickTimeMs } from "./support/settings.ts";
import { transcribe } from "./support/transcript.ts";
import { TranscriptFile } from "./support/transcript-file.ts";

/** The transcripts of 3.9.6, which also checks ACLs for `exists` and after a reconnect. Recorded like the others. */
const expected = new TranscriptFile("watch-permissions-3.9");
const isRecording = Boolean(process.env["QUORATE_RECORD"]);
const home = process.env["QUORATE_CONFORMANCE"] === "embedded" ? undefined : homeOfRelease("3.9");

async function show(connectString: string): Promise<void> {
  const server = addressOf(connectString);
  for (const script of watchPermissions) {
    const shown = transcribe(await perform(script, wireDriver(), server));
    if (isRecording) expected.set(script.name, shown);
    else expect(`${script.name}\n${shown}`).toBe(`${script.name}\n${expected.get(script.name)}`);
  }
}

describe("a session without read permission gets no information about a znode", () => {
  test.skipIf(home === undefined)("on a real 3.9 server", async () => {
    await using ensemble = await startEnsemble({
      nodes: 1,
      tickTimeMs,
      provider: "process",
      ...(home !== undefined && { zookeeperHome: home }),
      systemProperties: { "zookeeper.DigestAuthenticationProvider.superDigest": superUser.digest },
    });
    await show(ensemble.connectString);
    if (isRecording) expected.save(watchPermissions.map(({ name }) => name));
  });

  test.skipIf(isRecording)("on the embedded server", async () => {
    await using server = await EmbeddedServer.start({ tickTimeMs, superDigest: superUser.digest });
    await show(server.connectString);
  });
});
