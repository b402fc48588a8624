import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ConfigWatcher } from "@quorate/config";
import { connect } from "@quorate/core";
import { ServiceRegistry } from "@quorate/registry";
import { expect, onTestFinished, test } from "vitest";
import { rateLimitedLogger } from "../../../packages/core/src/diagnostics/default-logger.ts";
import { eventually } from "../../support/eventually.ts";
import { refusingPort } from "../../support/network/refusing-port.ts";

test.for(["a configuration", "a service"])(
  "the warning about a damaged snapshot file of %s says so once",
  async (kind) => {
    const directory = await mkdtemp(join(tmpdir(), "quorate-snapshot-"));
    onTestFinished(() => rm(directory, { recursive: true }));
    const options = { snapshotFile: join(directory, "damaged"), snapshotAfterMs: 1 };
    await writeFile(options.snapshotFile, "{");
    const lines: string[] = [];
    const logger = rateLimitedLogger((line) => !line.includes("is ignored") || lines.push(line) > 0);
    await using refusing = await refusingPort();
    await using client = await connect(`127.0.0.1:${refusing.port}`, { logger, waitForSession: false });
    const opening =
      kind === "a service"
        ? new ServiceRegistry(client).discover("orders", options)
        : ConfigWatcher.open(client, "/app", options);
    opening.catch(() => {});
    await eventually(() => lines.length > 0);
    expect(lines[0]?.match(/is ignored/g), lines[0]).toHaveLength(1);
  },
);
