import { randomUUID } from "node:crypto";
import { connect } from "@quorate/core";
import { Group } from "@quorate/liveness";
import { expect, inject, test } from "vitest";
import { eventually } from "../../support/eventually.ts";

const size = 1_000;
/** If the members' session expired on a busy machine, they would rightly leave and join a second time. */
const options = { sessionTimeoutMs: 60_000 };

test("Group.watch() reports each join and leave of 1,000 members exactly once", async () => {
  const { members } = inject("zookeeper");
  const path = `/liveness-${randomUUID()}`;
  await using observer = await connect(members[1] as string, options);
  const ids = Array.from({ length: size }, (_, index) => `worker-${index}`).sort();
  const seen = { joined: [] as string[], left: [] as string[] };
  const watching = (async () => {
    for await (const event of new Group(observer, path).watch()) {
      if (event.type === "joined" || event.type === "left") seen[event.type].push(event.member.id);
      if (event.type === "snapshot") seen.joined.push(...event.members.map(({ id }) => id));
      if (seen.left.length === size) return;
    }
  })();
  {
    await using client = await connect(members[0] as string, options);
    const group = new Group(client, path);
    await Promise.all(ids.map((id) => group.join(id)));
    expect((await group.members()).map(({ id }) => id).sort()).toEqual(ids);
    await eventually(() => seen.joined.length >= size);
  }
  // All members leave when their session ends.
  await watching;
  expect({ joined: seen.joined.sort(), left: seen.left.sort() }).toEqual({ joined: ids, left: ids });
});
