import type { Client } from "@quorate/core";
import { chrootOf, historyName, nodeName, parentPath } from "@quorate/core/internal";
import { isKafkaEntry, kafkaBrokerCounter } from "@quorate/inspector/parts";
import { UsageError } from "./exit-status.ts";
import type { NumberOptions } from "./import-numbers.ts";
import type { ImportStep } from "./import-plan.ts";
import { safeLine } from "./safe-text.ts";

/**
 * Checks that an import does not damage Kafka's tree. Writes nothing.
 *
 * @throws UsageError if it would, unless `restartNumbers` accepts the export of an earlier release
 */
export async function checkKafka(client: Client, steps: readonly ImportStep[], options: NumberOptions): Promise<void> {
  const { restartNumbers, signal, warn } = options;
  const created = steps.filter(({ action }) => action === "created").map(({ path }) => path);
  const counters = steps.filter(({ path }) => kafkaBrokerCounter.test(chrootOf(client) + path));
  const unrecorded = counters.filter(({ node }) => node.version === undefined);
  const report = (problem: string, remedy: string): void => {
    if (restartNumbers === true && unrecorded.length > 0) warn(problem);
    else throw new UsageError(`${problem}; ${remedy}; nothing was written`);
  };
  for (const { path } of unrecorded) {
    if (!created.some((other) => other.startsWith(path.slice(0, -nodeName(path).length)))) continue;
    report(
      `the export lacks the version of ${safeLine(path)}, so Kafka can reuse a broker's id and lose messages`,
      "export Kafka's tree again, or pass --restart-numbers",
    );
  }
  for (const path of created.filter((one) => nodeName(one) === historyName)) {
    const hasCounter = (brokers: string): boolean => counters.some((step) => parentPath(step.path) === brokers);
    const isImported = /\/(topics|ids)$/.test(parentPath(path)) && hasCounter(parentPath(parentPath(path)));
    if (isImported || (await isKafkaEntry(client, path, { signal })))
      report(`${safeLine(path)} would keep Kafka from starting`, "delete that znode in the original, and export again");
  }
}
