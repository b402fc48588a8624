/**
 * The CPU time of one change of one znode in a `ConfigTree` of 2,000 documents, compared with a floor: the work that no
 * implementation could skip. The embedded server and the writer run in a child process, so only the reader is measured.
 * Each figure is the median of 21 rounds, after 5 rounds of warm-up. A change and a floor take turns, so a busy machine
 * slows both.
 *
 *     npm run bench:tree
 */
import { fork } from "node:child_process";
import { once } from "node:events";
import { ConfigTree } from "@quorate/config";
import { connect } from "@quorate/core";
import { EmbeddedServer } from "@quorate/testing";
import { markdownTable } from "markdown-table";
import * as z from "zod";
import { cpuMsSince, formatFigure, median } from "./measure.ts";

const [warmUps, rounds] = [5, 21];
const clientOptions = { logger: false, sessionTimeoutMs: 40_000 } as const;
const names = Array.from({ length: 2_000 }, (_, index) => `n${index}`);

function tenant(rate: number): object {
  const streams = Array.from({ length: 10 }, (_, index) => ({
    name: `stream-${index}`,
    mode: "incremental",
    cursor: "updated_at",
    enabled: true,
  }));
  return { plan: "pro", rate, streams };
}

const stream = z.object({
  name: z.string(),
  mode: z.enum(["full", "incremental"]),
  cursor: z.string(),
  enabled: z.boolean().default(true),
});
const tenants = z.record(z.string(), z.object({ plan: z.string(), rate: z.number(), streams: z.array(stream) }));

class Plan {
  readonly name = "pro";
}

/** A schema that replaces one string of the document that sorts last. */
function withPlan(create: () => object): z.ZodType {
  return tenants.transform((all) => Object.assign(all, { n999: { ...all["n999"], plan: create() } }));
}

const schemas = {
  none: undefined,
  "plain data": tenants,
  "creates one `URL`": withPlan(() => new URL("https://example.com/")),
  "creates one class instance": withPlan(() => new Plan()),
};

/** Writes the znode that each message names. */
async function serve(): Promise<void> {
  const server = await EmbeddedServer.start();
  const client = await connect(server.connectString, clientOptions);
  await client.create("/tree", null);
  await client.create("/small/n1", "", { parents: true });
  await Promise.all(names.map((name) => client.create(`/tree/${name}`, JSON.stringify(tenant(0)))));
  let rate = 0;
  process.on("message", (path: string) => void client.set(path, JSON.stringify(tenant(++rate))));
  process.on("disconnect", () => process.exit());
  process.send?.(server.connectString);
}

async function cpuMsOf(work: () => unknown): Promise<number> {
  const before = process.cpuUsage();
  await work();
  return cpuMsSince(before);
}

async function measureChanges(): Promise<void> {
  const writer = fork(new URL(import.meta.url), ["--serve"]);
  const [connectString] = (await once(writer, "message")) as [string];
  await using client = await connect(connectString, clientOptions);
  const change = (path: string, iterator: AsyncIterator<unknown>): Promise<unknown> => {
    writer.send(path);
    return iterator.next();
  };
  await using small = await client.cache("/small", { mode: "children" });
  const smallChanges = small.changes();
  const entries = names.map((name) => [name, tenant(0)] as const);
  const whole = Object.fromEntries(entries);
  const bareChange = () => change("/small/n1", smallChanges).then(() => Object.fromEntries(entries));

  const rows = [["Schema", "Change, ms", "Floor, ms", "Ratio of CPU time"]];
  for (const [title, schema] of Object.entries(schemas)) {
    await using tree = await ConfigTree.open(client, "/tree", { schema });
    const versions = tree.watch();
    await versions.next();
    const changes: number[] = [];
    const floors: number[] = [];
    for (let round = 0; round < warmUps + rounds; round++) {
      changes.push(await cpuMsOf(() => change("/tree/n1", versions)));
      floors.push(await cpuMsOf(schema === undefined ? bareChange : () => schema.parse(whole)));
    }
    const [cost, floor] = [median(changes.slice(warmUps)), median(floors.slice(warmUps))];
    rows.push([title, ...[cost, floor, cost / floor].map(formatFigure)]);
  }
  console.log(markdownTable(rows));
  await client.close();
  writer.disconnect();
}

await (process.argv[2] === "--serve" ? serve() : measureChanges());
