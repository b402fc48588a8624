import { wireDriver } from "@quorate/core";
import { simulate } from "@quorate/testing/simulation";
import { describe, expect, test } from "vitest";
import { acls } from "../conformance/suite/acls.ts";
import { creation } from "../conformance/suite/creation.ts";
import { errors } from "../conformance/suite/errors.ts";
import { fourLetterWords } from "../conformance/suite/four-letter-words.ts";
import { handshakes, moves } from "../conformance/suite/handshakes.ts";
import { ordering } from "../conformance/suite/ordering.ts";
import { paths } from "../conformance/suite/paths.ts";
import { reconnects } from "../conformance/suite/reconnects.ts";
import { requests } from "../conformance/suite/requests.ts";
import { saslSessions, sessions } from "../conformance/suite/sessions.ts";
import { stats } from "../conformance/suite/stats.ts";
import { transactions } from "../conformance/suite/transactions.ts";
import { watchModes } from "../conformance/suite/watch-modes.ts";
import { watchPermissions } from "../conformance/suite/watch-permissions.ts";
import { watches } from "../conformance/suite/watches.ts";
import { perform } from "../conformance/support/perform.ts";
import { byTransport } from "../conformance/support/routes.ts";
import { options } from "../conformance/support/settings.ts";
import type { Script } from "../conformance/support/steps.ts";
import { transcribe } from "../conformance/support/transcript.ts";
import { TranscriptFile } from "../conformance/support/transcript-file.ts";
import { Wire, type WireCase } from "../conformance/support/wire-case.ts";
import { addressOf } from "../support/network/wire.ts";

const scripts: Readonly<Record<string, readonly Script[]>> = {
  acls,
  creation,
  errors,
  paths,
  reconnects,
  sasl: saslSessions,
  sessions,
  stats,
  transactions,
  "watch-modes": watchModes,
  "watch-permissions": watchPermissions,
  watches,
};

const conversations: Readonly<Record<string, readonly WireCase[]>> = {
  "four-letter-words": fourLetterWords,
  handshakes,
  moves,
  ordering,
  requests,
};

async function performed(script: Script, servers: readonly string[]): Promise<string> {
  const [server = ""] = servers;
  return transcribe(await perform(script, wireDriver(), addressOf(server), byTransport));
}

async function held({ run }: WireCase, servers: readonly string[]): Promise<string> {
  const wire = new Wire(servers);
  await run(wire);
  return wire.finish();
}

const all = [
  ...Object.entries(scripts).flatMap(([topic, cases]) =>
    cases.map((script) => ({ topic, name: script.name, show: (on: readonly string[]) => performed(script, on) })),
  ),
  ...Object.entries(conversations).flatMap(([topic, cases]) =>
    cases.map((talk) => ({ topic, name: talk.name, show: (on: readonly string[]) => held(talk, on) })),
  ),
];

/** The simulated ensemble must match the real cluster's transcripts, both at its leader and at a follower. */
describe.each(["leader", "follower"])("at a %s", (mode) => {
  test.each(all)("$topic: $name", async ({ topic, name, show }) => {
    let shown = "";
    await simulate({ seed: 1 }, async (world) => {
      const ensemble = world.ensemble(options);
      await world.run("1s");
      const members = ensemble.members.toSorted((one) => (one.mode === mode ? -1 : 1));
      shown = await show(members.map((member) => `${member.name}:2181`));
    });
    expect(shown).toBe(new TranscriptFile(topic).get(name));
  });
});
