import { ConfigWatcher } from "@quorate/config";
import type { Client, Lease } from "@quorate/core";
import { Mutex } from "@quorate/lock";
import { ServiceRegistry } from "@quorate/registry";
import { Queue } from "@quorate/sync";
import { Inspection } from "../../../packages/inspector/src/inspection/inspection.ts";
import { instance, instancePath, setEnabled } from "./registry.ts";
import { path, privateAcl, type Row, rowsOf, type Step } from "./row.ts";
import { runFor, scheduleOf } from "./schedule.ts";

// A user acts on the page of an inspector that is already running.
const inspecting = { make: (client: Client) => Inspection.open(client, { allowChanges: true }), isWarmOnly: true };

const setConfig =
  (...texts: string[]): Step<Inspection> =>
  async (_, s) => {
    await using config = await ConfigWatcher.open(s.clientA, path, { codec: "text", history: 5, default: "" });
    for (const text of texts) await config.set(text);
  };

const config = rowsOf<Inspection>({ ...inspecting, before: setConfig("zero", "one") }, [
  {
    name: "edit-config with A's version",
    write: setConfig("two"),
    call: (b) => b.change({ do: "edit-config", path, text: "one", version: 2 }),
  },
  {
    name: "edit-config with the old version",
    write: setConfig("two"),
    call: (b) => b.change({ do: "edit-config", path, text: "one", version: 1 }),
    rejects: "BAD_VERSION",
  },
  {
    name: "edit-config after a stricter ACL",
    write: (_, s) => s.clientA.setAcl(path, privateAcl),
    call: (b) => b.change({ do: "edit-config", path, text: "secret", version: 1 }),
  },
  {
    name: "roll-back-config to the previous version",
    write: setConfig("two"),
    call: (b) => b.change({ do: "roll-back-config", path, version: 1 }),
  },
  {
    name: "roll-back-config with a format, to A's version that does not parse",
    write: setConfig("{", "{}"),
    call: (b) => b.change({ do: "roll-back-config", path, version: 2, format: "json" }),
    rejects: "CHANGE_REFUSED",
  },
]);

const mutex = rowsOf<Inspection, { lease: Lease; holder: string }>(
  {
    ...inspecting,
    before: async (_, s) => {
      s.lease = await new Mutex(s.clientA, path, { id: "m" }).acquire();
      s.holder = `${path}/${(await s.clientA.children(path))[0]}`;
    },
  },
  [
    {
      name: "ask-to-hand-over after an edit of the holder's znode",
      write: (_, s) => s.clientA.set(s.holder, "edited"),
      call: (b, s) => b.change({ do: "ask-to-hand-over", path: s.holder }),
    },
    {
      name: "ask-to-hand-over after release()",
      write: (_, s) => s.lease.release(),
      call: (b, s) => b.change({ do: "ask-to-hand-over", path: s.holder }),
      rejects: "CHANGE_REFUSED",
    },
  ],
);

type Failed = { item: string };
const addDeadLetter: Step<Inspection, Failed> = async (_, s) => {
  const queue = new Queue(s.clientA, path, { id: "c" });
  await queue.put(s.item === undefined ? "first" : "second");
  await (await queue.take()).deadLetter();
  s.item = (await queue.failed.list()).find(({ id }) => id !== s.item)?.id ?? "";
};
const retryItem: Step<Inspection, Failed> = (_, s) => new Queue(s.clientA, path).failed.retry(s.item);
const maxZxid = String(2n ** 63n - 1n);

const queue = rowsOf<Inspection, Failed>({ ...inspecting, before: addDeadLetter }, [
  {
    name: "retry-failed-item after deadLetter()",
    write: addDeadLetter,
    call: (b, { item }) => b.change({ do: "retry-failed-item", path, item }),
  },
  {
    name: "discard-failed-item after deadLetter()",
    write: addDeadLetter,
    call: (b, { item }) => b.change({ do: "discard-failed-item", path, item }),
  },
  {
    name: "discard-failed-item after retry()",
    write: retryItem,
    call: (b, { item }) => b.change({ do: "discard-failed-item", path, item }),
    rejects: "BAD_VERSION",
  },
  {
    name: "retry-failed-items after deadLetter()",
    write: addDeadLetter,
    call: (b) => b.change({ do: "retry-failed-items", path }),
  },
  {
    name: "discard-failed-items after retry()",
    write: retryItem,
    call: (b) => b.change({ do: "discard-failed-items", path, upTo: maxZxid, count: 1 }),
    rejects: "BAD_VERSION",
  },
]);

const onSchedule =
  (method: "pause" | "resume" | "trigger"): Step<Inspection> =>
  (_, s) =>
    scheduleOf(s.clientA)[method]();

const shown = { timetable: "0 3 1 1 * (UTC)" };

const schedule = rowsOf<Inspection>({ ...inspecting, before: (_, s) => runFor(scheduleOf(s.clientA), 30) }, [
  {
    name: "pause-schedule of the shown state after trigger()",
    write: onSchedule("trigger"),
    call: (b) => b.change({ do: "pause-schedule", path, shown }),
  },
  {
    name: "trigger-schedule of the shown state after trigger()",
    write: onSchedule("trigger"),
    call: (b) => b.change({ do: "trigger-schedule", path, shown }),
    rejects: "BAD_VERSION",
  },
  {
    name: "pause-schedule after resume()",
    before: onSchedule("pause"),
    write: onSchedule("resume"),
    call: (b) => b.change({ do: "pause-schedule", path }),
  },
  {
    name: "resume-schedule after pause()",
    write: onSchedule("pause"),
    call: (b) => b.change({ do: "resume-schedule", path }),
  },
  {
    name: "trigger-schedule after trigger()",
    write: onSchedule("trigger"),
    call: (b) => b.change({ do: "trigger-schedule", path }),
  },
]);

const registry = rowsOf<Inspection>(
  { ...inspecting, before: (_, s) => new ServiceRegistry(s.clientA, { basePath: path }).register(instance) },
  [
    {
      name: "set-enabled back to the old value",
      write: setEnabled(false),
      call: (b) => b.change({ do: "set-enabled", path: instancePath, enabled: true }),
    },
    {
      name: "set-enabled after register()",
      before: undefined,
      write: (_, s) => new ServiceRegistry(s.clientA, { basePath: path }).register(instance),
      call: (b) => b.change({ do: "set-enabled", path: instancePath, enabled: false }),
    },
  ],
);

export const inspectorRows: readonly Row[] = [...config, ...mutex, ...queue, ...schedule, ...registry];
