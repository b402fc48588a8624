import { once } from "node:events";
import type { ServerResponse } from "node:http";
import { pause, withDeadlineSignal } from "@quorate/core/internal";
import type { Update } from "../view.ts";
import { whatOf } from "./refusal.ts";

/** The page takes the connection for dead after a silence of several beats. */
const beatMs = 10_000;
/** A reader that takes nothing for so long is cut off. Its page comes back and begins anew. */
const stuckMs = 30_000;
/** Changes within this time come together: people could not follow more, and browsers would draw all the time. */
const gatherMs = 250;

/** What the page has to know before the first update. */
export interface Settings {
  readonly allowChanges: boolean;
  /** The subtree that the inspector looks at. */
  readonly path: string;
}

/** Sends updates as Server-Sent Events until either side ends. The next one is only asked for when the reader has taken the last. */
export async function sendEvents(
  response: ServerResponse,
  settings: Settings,
  updates: AsyncIterable<Update>,
  signal: AbortSignal,
): Promise<void> {
  response.writeHead(200, {
    "content-type": "text/event-stream",
    // Proxies and compressing frameworks would hold events back.
    "cache-control": "no-store, no-transform",
    "x-accel-buffering": "no",
  });
  const beat = setInterval(() => {
    if (!response.writableNeedDrain) response.write(eventOf("beat", null));
  }, beatMs);
  const drained = { signal, timeoutMs: stuckMs };
  try {
    response.write(eventOf("settings", settings));
    for await (const update of updates) {
      if (!response.write(eventOf("update", update))) {
        await withDeadlineSignal(drained, { op: "updates" }, (stopped) => once(response, "drain", { signal: stopped }));
      }
      await pause(gatherMs, signal);
    }
  } catch (error) {
    if (response.writableNeedDrain) response.destroy();
    else if (!signal.aborted) response.write(eventOf("failure", whatOf(error)));
  } finally {
    clearInterval(beat);
  }
  response.end();
}

function eventOf(name: string, value: unknown): string {
  return `event: ${name}\ndata: ${JSON.stringify(value)}\n\n`;
}
