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

/**
 * The transcripts of 3.9.6, which also checks ACLs for `exists` and after a reconnect. Recorded like the others. 3.10
 * responds in the same way.
 */
const expected = new TranscriptFile("watch-permissions-3.9");
const isRecording = Boolean(process.env["QUORATE_RECORD"]);

async function show(connectString: string): Promise<void> {
  const server = addressOf(connectString);
  for (const script of watchPermissions) {
    const shown = transcribe(await perform(script, wireDriver(), server));
    if (isRecording) expected.set(script.name, shown);
    else expect(`${script.name}\n${shown}`).toBe(`${script.name}\n${expected.get(script.name)}`);
  }
}

const releases = [
  { release: "3.9", version: "3.9.6" },
  { release: "3.10", version: "3.10.0" },
] as const;

describe.each(isRecording ? releases.slice(0, 1) : releases)(
  "on $version, a session without read permission gets no information about a znode",
  ({ release, version }) => {
    const home = process.env["QUORATE_CONFORMANCE"] === "embedded" ? undefined : homeOfRelease(release);

    test.skipIf(home === undefined)("on a real server", async () => {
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
      await using server = await EmbeddedServer.start({ version, tickTimeMs, superDigest: superUser.digest });
      await show(server.connectString);
    });
  },
);
