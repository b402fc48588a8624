import { LeaderLatch } from "@quorate/leader";
import { expect } from "vitest";
import { sleep } from "../../support/sleep.ts";
import type { Scenario } from "../support/scenario.ts";
import { holdUnderFault, pair, textOf } from "../support/steps.ts";

export const leaderScenarios: readonly Scenario[] = [
  {
    name: "LeaderLatch.run() between two terms of another leader",
    holdsLeases: true,
    start(scene) {
      const { waits, occupies, meanwhile } = scene;
      const [mine, theirs] = pair(scene, (client, id) => new LeaderLatch(client, "/latch", { id, priority: 1 }));
      return async () => {
        meanwhile(async (call) => {
          for await (const term of theirs.terms(call)) {
            occupies("leadership", term);
            await sleep(50);
            await term.release();
            await sleep(scene.client.state === "connected" ? 100 : 2_000);
          }
        });
        await scene.until(() => theirs.isLeader);
        await waits((call) =>
          mine.run(async (term) => {
            occupies("leadership", term);
            await holdUnderFault(scene);
          }, call),
        );
      };
    },
  },
  {
    name: "LeaderLatch that proclaims and resigns",
    start(scene) {
      const { runs, until, writes, cleans } = scene;
      const [mine, theirs] = pair(scene, (client, id) => new LeaderLatch(client, "/latch", { id }));
      return async (round) => {
        let terms = 0;
        runs(async (call) => {
          for await (const term of mine.terms(call)) {
            terms++;
            await term.ended;
          }
        });
        await until(() => mine.isLeader);
        await writes((call) => mine.proclaim(`round ${round}`, call));
        const leader = await theirs.leader();
        if (mine.isLeader) expect(textOf(leader?.data)).toBe(`round ${round}`);
        const before = terms;
        await cleans(() => mine.resign());
        await until(() => terms > before);
      };
    },
  },
  {
    name: "LeaderLatch observer",
    start(scene) {
      const { watches, reads, until } = scene;
      const [mine, theirs] = pair(scene, (client, id) => new LeaderLatch(client, "/latch", { id }));
      return async () => {
        const leaders = watches((call) => mine.observe(call));
        await until(() => leaders.length > 0);
        await theirs.run(async (term) => {
          await term.proclaim("address");
          await until(() => textOf(leaders.at(-1)?.data) === "address" || leaders.at(-1)?.unreadable === true);
          await reads(
            (call) => mine.leader(call),
            (leader) => expect(leader?.id).toBe("theirs"),
          );
          await reads(
            (call) => mine.participants(call),
            (participants) => expect(participants).toMatchObject([{ id: "theirs", isLeader: true }]),
          );
        });
        await until(() => leaders.at(-1) === undefined);
      };
    },
  },
];
