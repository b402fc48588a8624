/** A consumer process of the queue scenario: see `consumer-process.ts` for the protocol. */
import { argv, stdin, stdout } from "node:process";
import { createInterface } from "node:readline";
import { Queue } from "@quorate/sync";
import { cpuMsSince } from "../measure.ts";
import { clientOf } from "./quorate-clients.ts";
import { consume } from "./quorate-sync.ts";

const [servers = "", path = "", ...numbers] = argv.slice(2);
const [session = 0, concurrency = 1, usesRun = 0] = numbers.map(Number);
const start = process.cpuUsage();
await using client = await clientOf(servers, session);
const stop = new AbortController();
const report = (item: number): void => void stdout.write(`${item}\n`);
const consuming = consume(new Queue<number>(client, path), report, { concurrency, usesRun, signal: stop.signal });
for await (const _ of createInterface({ input: stdin })) stdout.write(`cpu ${cpuMsSince(start)}\n`);
stop.abort();
await consuming;
