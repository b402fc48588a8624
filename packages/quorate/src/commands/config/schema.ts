import { existsSync } from "node:fs";
import { pathToFileURL } from "node:url";
import { codecNamed } from "@quorate/config";
import { formatInvalid, type LoadedCodec, pause, type Schema } from "@quorate/core/internal";
import { Format } from "@quorate/core/recipe";
import { type ConfigWrite, formatOfWrite } from "@quorate/inspector/parts";
import { codeOf, ExitStatus, UsageError, userCode } from "../../cli/exit-status.ts";
import { messageOf } from "../../cli/output.ts";

type Module = { readonly default?: Module } & Partial<Schema>;

/** Validates the text as a `ConfigWatcher` with the schema would. `what` names the text. @throws UsageError */
type Validator = (write: ConfigWrite, what: string) => Promise<void>;

/** Runs the module, whose default export is the schema. @throws UsageError */
export async function loadSchema(file: string | undefined, signal: AbortSignal): Promise<Validator | undefined> {
  if (file === undefined) return undefined;
  if (!existsSync(file)) throw new UsageError(`the schema ${file} does not exist`);
  const load = (): Promise<Module> => import(pathToFileURL(file).href);
  const module = await runUserCode(load, signal).catch((error: unknown) => {
    const needsLoader = /\.[cm]?ts$/.test(file) && (error instanceof SyntaxError || codeOf(error)?.startsWith("ERR_"));
    const advice = needsLoader ? "; use the compiled file, or install tsx and set NODE_OPTIONS=--import=tsx" : "";
    throw new UsageError(`cannot load the schema ${file}: ${messageOf(error)}${advice}`);
  });
  // TypeScript compiles a default export to `exports.default` in CommonJS.
  const schema = [module.default, module.default?.default].find((one) => one?.["~standard"]?.validate !== undefined);
  if (schema === undefined) throw new UsageError(`the default export of ${file} must be a Standard Schema`);
  return async (write, what) => {
    const format = new Format((await codecNamed(formatOfWrite(write))) as LoadedCodec, schema as Schema);
    const result = await runUserCode(async () => format.read(Buffer.from(write.text)), signal);
    if (result.kind === "missing") throw new UsageError(`${what} is empty, which readers treat as missing`);
    if (result.kind === "invalid") throw new UsageError(formatInvalid(`${what} is invalid`, result));
  };
}

/** Ends on Ctrl-C or a timeout. Meanwhile stdout goes to stderr, so that a module's log does not corrupt the result. */
async function runUserCode<T>(work: () => Promise<T>, signal: AbortSignal): Promise<T> {
  userCode.hasRun = true;
  const finished = new AbortController();
  const { write } = process.stdout;
  process.stdout.write = process.stderr.write.bind(process.stderr);
  // A module that calls process.exit(0) must not look like a successful write.
  const onExit = (): void => {
    process.stderr.write("quorate: the schema ended the process; nothing was written\n");
    process.exitCode = ExitStatus.usage;
  };
  process.once("exit", onExit);
  const timeout = pause(30_000, signal, finished.signal).then(() => {
    throw new UsageError("the schema did not finish within 30s");
  });
  return Promise.race([work(), timeout]).finally(() => {
    process.stdout.write = write;
    process.off("exit", onExit);
    finished.abort();
  });
}
