import { OpCode, SetWatches2Request, SetWatchesRequest, Xid } from "@quorate/protocol";
import { describeFrame, type RawConnection, type ServerFrame } from "../support/raw-connection.ts";
import { create, type Wire, type WireCase } from "../support/wire-case.ts";

const rounds = 30;

function setData(path: string): { op: "setData"; path: string; data: null; version: number } {
  return { op: "setData", path, data: null, version: -1 };
}

function versionOf(sent: ServerFrame): number | undefined {
  // The reply ends with a Stat, whose fifth field is the version.
  return sent.kind === "reply" && sent.err === 0 ? sent.body.readInt32BE(sent.body.length - 36) : undefined;
}

const none = {
  dataWatches: [],
  existWatches: [],
  childWatches: [],
  persistentWatches: [],
  persistentRecursiveWatches: [],
} as const;

type Watches = Partial<Omit<SetWatches2Request, "relativeZxid">>;

/** Restores watches, and records the events that arrive immediately. */
async function restoreWatches(
  wire: Wire,
  connection: RawConnection,
  relativeZxid: bigint,
  watches: Watches,
): Promise<void> {
  const request = { relativeZxid, ...none, ...watches };
  connection.send(OpCode.setWatches2, (writer) => SetWatches2Request.write(writer, request), Xid.setWatches);
  for (const sent of await connection.until(Xid.setWatches)) wire.record(describeFrame(sent));
}

async function recordEvents(wire: Wire, connection: RawConnection): Promise<void> {
  const last = connection.request({ op: "exists", path: "/", watch: false });
  for (const sent of (await connection.until(last)).slice(0, -1)) wire.record(`later: ${describeFrame(sent)}`);
}

export const ordering: readonly WireCase[] = [
  {
    name: "the event for a client's own write precedes the response",
    async run(wire) {
      const connection = await wire.sessionWithRoot();
      await connection.call({ op: "addWatch", path: wire.base, mode: 1 });
      for (const version of [-1, 9]) {
        const xid = connection.request({ ...setData(wire.base), version });
        for (const sent of await connection.until(xid)) wire.record(describeFrame(sent));
      }
      connection.request({ op: "getData", path: wire.base, watch: true });
      connection.request(setData(wire.base));
      const xid = connection.request({ op: "getData", path: wire.base, watch: true });
      for (const sent of await connection.until(xid)) wire.record(describeFrame(sent));
    },
  },
  {
    name: "the event for another client's write precedes any read that reflects it",
    async run(wire) {
      const writer = await wire.sessionWithRoot();
      const reader = await wire.session();
      let early = 0;
      let events = 0;
      let responses = 0;
      for (let round = 0; round < rounds; round++) {
        await reader.call({ op: "getData", path: wire.base, watch: true });
        const xid = writer.request(setData(wire.base));
        const written = writer.until(xid);
        // Read continuously, so that some reads race with the change.
        let seen = false;
        for (;;) {
          const last = reader.request({ op: "getData", path: wire.base, watch: false });
          let version: number | undefined;
          for (const sent of await reader.until(last)) {
            if (sent.kind === "event") seen = true;
            version = versionOf(sent) ?? version;
            if (sent.kind === "reply") responses++;
            if (version === round + 1 && !seen) early++;
          }
          if (version === round + 1) break;
        }
        if (seen) events++;
        await written;
      }
      wire.record(`${events} events for ${rounds} changes, ${early} of them late`);
      if (responses < rounds) wire.record("not enough responses");
    },
  },
  {
    name: "events arrive in the order of their changes",
    async run(wire) {
      const writer = await wire.sessionWithRoot();
      const reader = await wire.session();
      await reader.call({ op: "addWatch", path: wire.base, mode: 1 });
      const names = ["c", "a", "b"];
      for (const name of names) await create(writer, `${wire.base}/${name}`);
      for (const name of names) writer.request({ op: "delete", path: `${wire.base}/${name}`, version: -1 });
      await writer.until(writer.request(setData(wire.base)));
      await recordEvents(wire, reader);
    },
  },
  ...(["dataWatches", "existWatches", "childWatches", "persistentWatches", "persistentRecursiveWatches"] as const).map(
    (kind): WireCase => ({
      name: `setWatches2 restores ${kind}`,
      async run(wire) {
        const writer = await wire.sessionWithRoot();
        for (const since of ["the beginning", "the creation", "the data's change", "the child", "now"] as const) {
          const path = `${wire.base}/${since.replaceAll(/\W/g, "-")}`;
          const { stat: created } = await create(writer, path);
          const { stat: changed } = await writer.call(setData(path));
          const { stat: child } = await create(writer, `${path}/child`);
          const zxids = {
            "the beginning": 0n,
            "the creation": created.czxid,
            "the data's change": changed.mzxid,
            "the child": child.czxid,
            now: child.czxid + 1000n,
          };
          wire.record(`counting from ${since}:`);
          const connection = await wire.session();
          await restoreWatches(wire, connection, zxids[since], { [kind]: [path, `${path}/missing`] });
          await writer.call(setData(path));
          await create(writer, `${path}/missing`);
          await create(writer, `${path}/missing/child`);
          await recordEvents(wire, connection);
        }
      },
    }),
  ),
  {
    name: "setWatches2 restores all kinds of watches in one request",
    async run(wire) {
      const writer = await wire.sessionWithRoot();
      const path = `${wire.base}/n`;
      await create(writer, path);
      const connection = await wire.session();
      const both = [path, `${wire.base}/missing`];
      const all = { dataWatches: both, existWatches: both, childWatches: both };
      await restoreWatches(wire, connection, 0n, { ...all, persistentWatches: both });
      await writer.call(setData(path));
      await create(writer, `${wire.base}/missing`);
      await recordEvents(wire, connection);
    },
  },
  {
    name: "setWatches restores one-shot watches",
    async run(wire) {
      const writer = await wire.sessionWithRoot();
      const path = `${wire.base}/n`;
      await create(writer, path);
      const connection = await wire.session();
      const request = {
        relativeZxid: 2n ** 60n,
        dataWatches: [path],
        existWatches: [`${path}/x`],
        childWatches: [path],
      };
      connection.send(OpCode.setWatches, (out) => SetWatchesRequest.write(out, request), Xid.setWatches);
      wire.record(describeFrame(await connection.next()));
      await writer.call(setData(path));
      await create(writer, `${path}/x`);
      await recordEvents(wire, connection);
    },
  },
  {
    name: "a read with a trailing slash does not change the path of a watch event",
    async run(wire) {
      const writer = await wire.sessionWithRoot();
      const connection = await wire.session();
      for (const path of ["", "/"]) {
        await connection.call({ op: "getData", path: wire.base, watch: true });
        connection.request({ op: "getData", path: `${wire.base}${path}`, watch: true });
        wire.record(`${path || "nothing"} at the end: ${describeFrame(await connection.next()).replace(/ \d+/, "")}`);
        await writer.call(setData(wire.base));
        await recordEvents(wire, connection);
      }
    },
  },
];
