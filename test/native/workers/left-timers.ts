/**
 * Connects, sends a request, closes, and prints the origin of each remaining timer. `left-timers.ts <connect string>`
 */
import { createHook } from "node:async_hooks";
import { setImmediate } from "node:timers/promises";
import { connect } from "@quorate/core";
import { native } from "@quorate/native";

const origins = new Map<number, string | undefined>();
createHook({
  init(id, type) {
    if (type === "Timeout") origins.set(id, new Error("a timer").stack);
  },
  destroy: (id) => void origins.delete(id),
}).enable();

const client = await connect(process.argv[2] ?? "", { driver: native() });
await client.exists("/a");
await client.close();
// Node.js reports a cleared timer in the next turn.
await setImmediate();
console.log(JSON.stringify([...origins.values()]));
