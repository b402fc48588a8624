// Two functions make each failing call concurrently. Prints each error's code and the callers that its stack trace names.
import { connect } from "@quorate/core";
import { Mutex } from "@quorate/lock";
import { EmbeddedServer } from "@quorate/testing";

const describeError = ({ code, stack }) => [code, ...new Set(stack.match(/(first|second)Caller/g))].join(" ");

async function firstCaller(call) {
  try {
    return await call();
  } catch (error) {
    return describeError(error);
  }
}

async function secondCaller(call) {
  try {
    return await call();
  } catch (error) {
    return describeError(error);
  }
}

const results = {};
async function record(name, call, fail) {
  const controller = new AbortController();
  const failing = [firstCaller, secondCaller].map((caller) => caller(() => call({ signal: controller.signal })));
  await new Promise(setImmediate);
  await fail?.(controller);
  results[name] = await Promise.all(failing);
}

const server = await EmbeddedServer.start();
const client = await connect(server.connectString, { logger: false, sessionTimeoutMs: 40_000 });
const lease = await new Mutex(client, "/lock").acquire();
const abort = (controller) => controller.abort(Object.freeze(new Error("cancelled")));

await record("get with a signal", (options) => client.get("/missing", options));
await record("commit", () => client.transaction().delete("/missing").commit());
await record("fenced commit", () => lease.transaction().delete("/missing").commit());
await record("acquire timeout", () => new Mutex(client, "/lock").acquire({ timeoutMs: 1 }));
await record("acquire abort", (options) => new Mutex(client, "/lock").acquire(options), abort);
server.freeze();
await record("get timeout", () => client.get("/", { timeoutMs: 1 }));
await record("get abort", (options) => client.get("/", options), abort);
await record(
  "delete loss",
  () => client.delete("/missing"),
  () => server.close(),
);
await client.close({ timeoutMs: 0 });
console.log(JSON.stringify(results));
