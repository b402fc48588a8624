import { ErrorCode } from "@quorate/protocol";
import { beforeEach, describe, expect, it, vi } from "vitest";
import { NoAuthError } from "../../src/errors/server-errors.ts";
import { DeletionWatch, waitForDeletion } from "../../src/recipe/deletion-watch.ts";
import { clientForEach } from "../support/client-for-each.ts";
import { rejection, turns, watched } from "../support/turns.ts";

const opened = clientForEach({ servers: "zk/app" });
let told = 0;

function watch(path = "/a"): DeletionWatch {
  return new DeletionWatch(opened.client.session, path, () => told++);
}

beforeEach(() => {
  told = 0;
  opened.driver.tree.create("/app");
  opened.driver.tree.create("/app/a");
});

describe("a deletion watch", () => {
  it("is sent at once, by the server's path, and tells once", async () => {
    const deletion = watch();
    expect(opened.driver.session.log).toEqual(["getData /app/a"]);
    await opened.driver.session.serve();
    expect([told, deletion.isGone]).toEqual([0, false]);
    opened.driver.tree.delete("/app/a");
    await turns();
    expect([told, deletion.isGone]).toEqual([1, true]);
    opened.driver.tree.create("/app/a");
    opened.driver.tree.delete("/app/a");
    await turns();
    expect(told).toBe(1);
  });

  it("tells of a znode that is gone already, and leaves no watch for its return", async () => {
    watch("/b");
    await opened.driver.session.serve();
    expect(told).toBe(1);
    expect(opened.driver.session.log).toEqual(["getData /app/b"]);
    expect(opened.driver.tree.watched).toEqual([]);
  });

  it("leaves none either when it was abandoned before that was known", async () => {
    watch("/b").abandon();
    await opened.driver.session.serve();
    expect([told, opened.driver.tree.watched]).toEqual([0, []]);
  });

  it("goes on after other events", async () => {
    watch();
    await opened.driver.session.serve();
    await opened.driver.session.fireWatch("dataChanged", "/app/a");
    expect([told, opened.driver.session.log.length]).toEqual([0, 2]);
    await opened.driver.session.serve();
    opened.driver.tree.delete("/app/a");
    await turns();
    expect(told).toBe(1);
  });

  it("is armed again when its request was lost", async () => {
    watch();
    await opened.driver.session.disconnect();
    opened.driver.tree.delete("/app/a");
    await opened.driver.session.connect();
    await opened.driver.session.serve();
    expect(told).toBe(1);
  });

  it("is armed again after a pause when the server refuses it for the moment", async () => {
    watch();
    await opened.driver.session.refuse(ErrorCode.THROTTLED_OP);
    expect(opened.driver.session.log).toHaveLength(1);
    await vi.advanceTimersByTimeAsync(1_000);
    expect(opened.driver.session.log).toHaveLength(2);
    await opened.driver.session.serve();
    opened.driver.tree.delete("/app/a");
    await turns();
    expect(told).toBe(1);
  });

  it.each<[name: string, end: (deletion: DeletionWatch) => void, removed: boolean]>([
    ["stop", (deletion) => deletion.stop(), true],
    ["abandon", (deletion) => deletion.abandon(), false],
  ])("tells nothing after %s(), whatever was under way", async (_, end, removed) => {
    const { session } = opened.driver;
    const armed = watch();
    await session.serve();
    end(armed);
    end(armed);
    await session.serve();
    expect(session.takeLog()).toEqual(["getData /app/a", ...(removed ? ["removeWatches /app/a"] : [])]);
    const [unanswered, refused] = [watch("/b"), watch()];
    end(unanswered);
    await session.serve(1);
    await session.refuse(ErrorCode.SESSION_MOVED);
    end(refused);
    await session.serve();
    const lost = watch("/b");
    await session.disconnect();
    end(lost);
    session.takeLog();
    await session.connect();
    await vi.advanceTimersByTimeAsync(1_000);
    await session.serve();
    expect(session.log.filter((entry) => entry.startsWith("getData"))).toEqual([]);
    opened.driver.tree.delete("/app/a");
    await turns();
    expect([told, armed.isGone, unanswered.isGone]).toEqual([0, false, false]);
  });

  it("tells nothing once the session has ended", async () => {
    watch();
    const waiting = watch();
    await opened.driver.session.serve(1);
    await opened.driver.session.expire();
    opened.driver.tree.delete("/app/a");
    await opened.driver.session.connect();
    await opened.driver.session.serve();
    expect([told, waiting.isGone, opened.driver.session.log]).toEqual([0, false, []]);
  });
});

describe("of a znode that the session may not read", () => {
  it("is told by the directory, which is listed once for all who wait", async () => {
    const { session, tree } = opened.driver;
    tree.create("/app/b");
    for (const path of ["/a", "/a", "/b"]) watch(path);
    for (let refused = 0; refused < 3; refused++) await session.refuse(ErrorCode.NO_AUTH);
    await session.serve();
    expect(session.takeLog().slice(3)).toEqual(["getChildren2 /app"]);
    tree.delete("/app/a");
    await session.serve();
    expect([told, session.takeLog()]).toEqual([2, ["getChildren2 /app"]]);
    tree.delete("/app/b");
    await session.serve();
    expect([told, tree.watched]).toEqual([3, []]);
  });

  it("leaves no watch on the directory once nobody waits", async () => {
    const { session, tree } = opened.driver;
    const [stopped, abandoned] = [watch(), watch()];
    for (let refused = 0; refused < 2; refused++) await session.refuse(ErrorCode.NO_AUTH);
    await session.serve();
    stopped.stop();
    expect(tree.watched).not.toEqual([]);
    abandoned.abandon();
    await session.serve();
    expect([told, tree.watched]).toEqual([0, []]);
  });

  it("is noticed also where it was closed to the session after the watch was armed: nothing tells of that", async () => {
    const { session } = opened.driver;
    watch();
    await session.serve();
    session.acknowledgedAt = performance.now() + 60_000;
    await vi.advanceTimersByTimeAsync(35_000);
    await session.refuse(ErrorCode.NO_AUTH);
    await session.serve();
    expect(session.takeLog()).toEqual(["getData /app/a", "getData /app/a", "getChildren2 /app"]);
    opened.driver.tree.delete("/app/a");
    await session.serve();
    expect(told).toBe(1);
  });

  it("is refused where the directory may not be read either", async () => {
    const { session } = opened.driver;
    const waiting = watched(waitForDeletion(opened.client.session, "/a", undefined).done);
    await session.refuse(ErrorCode.NO_AUTH);
    await session.refuse(ErrorCode.NO_AUTH);
    expect(await rejection(waiting.promise)).toBeInstanceOf(NoAuthError);
  });

  it("is listed the less often the longer the line is", async () => {
    const { session, tree } = opened.driver;
    for (let index = 0; index < 2_000; index++) tree.create(`/app/n${index}`);
    watch();
    await session.refuse(ErrorCode.NO_AUTH);
    await session.serve();
    session.takeLog();
    tree.delete("/app/n0");
    await session.serve();
    tree.delete("/app/a");
    await session.serve();
    expect(session.takeLog()).toEqual([]);
    await vi.advanceTimersByTimeAsync(100);
    await session.serve();
    expect([told, session.takeLog()]).toEqual([1, ["getChildren2 /app", "removeWatches /app"]]);
  });
});
