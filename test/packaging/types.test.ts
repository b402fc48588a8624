import { readFile } from "node:fs/promises";
import { resolve } from "node:path";
import { afterAll, beforeAll, describe, expect, inject, test } from "vitest";
import { Consumer } from "./consumer.ts";

const oldest = "5.6.2";
/** The project's compiler, and this repository's. */
const compilers = { [oldest]: "node_modules/.bin/tsc", 7: resolve("node_modules/.bin/tsc") };
const tarballs = inject("tarballs").filter(({ name }) =>
  /^@quorate\/(protocol|core|document|lock|leader|config|registry|liveness|sync|shards|schedule)$/.test(name),
);
let consumer: Consumer;

// Only the published declarations show what compiles for users: in the sources, private fields affect assignability.
beforeAll(async () => {
  consumer = await Consumer.unpack(tarballs, { "@types/node": "20", typescript: oldest, zod: "4.6.7" });
});

afterAll(() => consumer?.[Symbol.asyncDispose]());

/** Rejects with the compiler's errors. */
async function compile(
  compiler: string,
  sources: readonly { file: string; text: string }[],
  skipLibCheck: boolean,
): Promise<void> {
  const compilerOptions = {
    module: "nodenext",
    target: "es2022",
    lib: ["es2023"],
    types: ["node"],
    strict: true,
    noEmit: true,
    skipLibCheck,
  };
  await consumer.write("tsconfig.json", JSON.stringify({ compilerOptions, files: sources.map(({ file }) => file) }));
  for (const { file, text } of sources) await consumer.write(file, text);
  await consumer.run(compiler, "-p", ".");
}

const schemas = `
  import { type Client, type InstanceDetails, type PayloadSchema, type RegisterOptions } from "@quorate/registry";
  import { type Registration, type RegistryOptions, type Service, ServiceRegistry } from "@quorate/registry";
  import * as z from "zod";

  declare const client: Client;
  const name = "orders";
  const schema = z.object({ zone: z.string(), weight: z.number().default(1), tag: z.string().optional() });
  type Output = z.output<typeof schema>;
  const parsing = z.object({ weight: z.string().transform(Number) });
  type Parsed = z.output<typeof parsing>;
  const plain = new ServiceRegistry(client);
  const typed = new ServiceRegistry(client, { schema });
  const parsed = new ServiceRegistry(client, { schema: parsing });
`;

const invalidCalls = [
  "plain.register({ name, schema, payload: { zone: 1 } })",
  '(await typed.register({ name, payload: { zone: "a" } })).update({ payload: { zone: 1 } })',
  '(await typed.register({ name, payload: { zone: "a" } })).update({ payload: { zone: "a", tga: "b" } })',
  '(await plain.register({ name, payload: { zone: "a" } })).update({ payload: { zone: 1 } })',
  '(await typed.register({ name, schema: parsing, payload: { weight: "2" } })).update({ payload: { zone: "a" } })',
  "(await plain.register({ name, schema: schema as z.ZodType<Output> })).update({ payload: 42 })",
  "(await new ServiceRegistry(client, { schema: schema as PayloadSchema<Output> }).register({ name })).update({ payload: 42 })",
];

/** Programs that must compile, by the title of their test. */
const programs = Object.entries({
  "compiles a program with the registry's type arguments and annotations": `${schemas}
    const payload = { zone: "a", weight: 2 };
    const explicit = new ServiceRegistry<Parsed>(client, { schema: parsing });
    const annotated: ServiceRegistry<Parsed> = new ServiceRegistry(client, { schema: parsing });
    const registries: [ServiceRegistry<Parsed>, typeof parsed] = [parsed, explicit];
    const options: RegistryOptions<Parsed> = { schema: parsing };
    const stored: PayloadSchema<Parsed> | undefined = options.schema;
    const service: Service<Parsed> = await new ServiceRegistry(client, options).discover(name);
    (await typed.discover(name)).instances[0]?.payload.weight.toFixed();

    const own = await typed.register({ name, payload: { ...payload, extra: true } });
    own.instance.payload.weight.toFixed(Number(own.instance.payload.extra));
    await own.update({ ...own.instance, payload: { ...payload, extra: false } });
    const ofCall = await plain.register({ name, schema, payload });
    ofCall.instance.payload.weight.toFixed();
    const all: Registration[] = [own, ofCall, await parsed.register({ name, payload: { weight: "2" } })];
    const outputs: Registration<Output>[] = [own, ofCall, await typed.register({ name, payload })];
    outputs.push(await plain.register<Output>({ name, schema, payload }));
    let replaced = await typed.register({ name, payload });
    replaced = await plain.register({ name, payload });
    const other = new ServiceRegistry(client, { schema: z.object({ weight: z.boolean().transform(Number) }) });
    let sameOutput = await parsed.register({ name });
    sameOutput = await other.register({ name });
    for (const each of [parsed, explicit, other]) await each.register({ name });
    for (const each of [own, ofCall, replaced]) await each.update({ enabled: false });
    const request: RegisterOptions<Output> = { name, schema, payload };
    const details: InstanceDetails<Output> = request;
    await (await typed.register(request)).update(details);

    async function enter<P>(registry: ServiceRegistry<P>, payload: P): Promise<P> {
      const registration: Registration<P> = await registry.register({ name, payload });
      await registration.update({ payload });
      return registration.instance.payload;
    }
    (await enter(typed, payload)).weight.toFixed();
  `,

  "accepts the schema's input form and an added optional field in register() and update()": `${schemas}
    const ofRegistry = await typed.register({ name, payload: { zone: "a" } });
    await ofRegistry.update({ payload: { zone: "a", tag: "canary" } });
    const ofCall = await plain.register({ name, schema, payload: { zone: "a" } });
    await ofCall.update({ payload: { zone: "a", tag: "canary" } });
    const complete = await plain.register({ name, schema, payload: { zone: "a", weight: 2 } });
    await complete.update({ payload: { zone: "b" } });
    const transformed = await typed.register({ name, schema: parsing, payload: { weight: "2" } });
    await transformed.update({ payload: { weight: "3" } });
    await (await parsed.register({ name })).update({ payload: { weight: "3" } });
    const annotated: ServiceRegistry<Output, z.input<typeof schema>> = typed;
    await (await annotated.register({ name, payload: { zone: "a" } })).update({ payload: { zone: "a", weight: 2 } });
  `,

  "gives a discovered payload the JSON form of its type, unless it has a schema": `
    import { type Client, ServiceRegistry } from "@quorate/registry";

    declare const client: Client;
    const service = await new ServiceRegistry(client).discover<{ since: Date }>("orders");
    export const since: string | undefined = service.instances[0]?.payload?.since;
  `,

  "gives a queue's items the JSON form of its type, unless it has a schema": `
    import { type Client, type JsonForm, Queue } from "@quorate/sync";
    import * as z from "zod";

    declare const client: Client;
    interface Job { due: Date; steps: Job[] }
    const plain: Queue<JsonForm<Job>, Job> = new Queue<Job>(client, "/jobs");
    await plain.put({ due: new Date(), steps: [] });
    // @ts-expect-error
    await new Queue<Job>(client, "/jobs").run(({ value }) => value.steps[0]?.due.getTime());
    const schema = z.object({ due: z.coerce.date() });
    await new Queue(client, "/jobs", { schema }).run(({ value }) => value.due.getTime());
    await new Queue<{ due: Date }>(client, "/jobs", { schema: schema as z.ZodType<{ due: Date }, { due: Date }> })
      .run(({ value }) => value.due.getTime());
    export class Mail extends Queue<{ to: string }> {}
  `,

  "rejects a payload of the wrong type in register() and update()":
    schemas + invalidCalls.map((call) => `// @ts-expect-error\nawait ${call};`).join("\n"),
}).map(([title, text], index) => ({ title, text, file: `program-${index}.ts` }));

test("the manual names the oldest tested TypeScript", async () => {
  expect(await readFile("docs/reference/runtimes.md", "utf8")).toContain(
    `TypeScript ${oldest.replace(/\.\d+$/, "")} or later`,
  );
});

describe.for(Object.entries(compilers))("TypeScript %s", ([, compiler]) => {
  test("accepts the packages' declarations, and checks the values of watch()", async () => {
    const program = `
      ${tarballs.map(({ name }) => `import "${name}";`).join("\n")}
      import type { Client } from "@quorate/core";
      import type { ConfigWatcher } from "@quorate/config";

      declare const client: Client;
      declare const config: ConfigWatcher<{ size: number }>;
      for await (const event of client.watch("/orders")) {
        // @ts-expect-error
        event.missing;
      }
      for await (const value of config.watch()) {
        // @ts-expect-error
        value.missing;
      }
    `;
    await compile(compiler, [{ file: "declarations.ts", text: program }], false);
  });

  describe("with skipLibCheck", () => {
    let errors: string;

    // One run for all programs, because the compiler spends most of its time on the declarations.
    beforeAll(async () => {
      errors = await compile(compiler, programs, true).then(() => "", String);
      if (errors !== "") expect(errors).toMatch(/^program-\d+\.ts/m);
    });

    for (const { title, file } of programs) test(title, () => expect(errors).not.toContain(file));
  });
});
