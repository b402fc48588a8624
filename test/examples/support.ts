import { randomUUID } from "node:crypto";
import { type Client, connect } from "@quorate/core";
import { expect, inject, onTestFinished, vi } from "vitest";
import { processLogger } from "../../packages/core/src/diagnostics/default-logger.ts";
import { mixedVersions } from "../support/logger.ts";

/** Creates a chroot for this test on the shared ensemble, and a client connected to it. */
export async function ownChroot(): Promise<{ readonly servers: string; readonly client: Client }> {
  const { connectString } = inject("zookeeper");
  const chroot = `/example-${randomUUID()}`;
  const admin = await connect(connectString);
  await admin.create(chroot);
  await admin.close();
  const servers = `${connectString}${chroot}`;
  const client = await connect(servers);
  onTestFinished(() => client.close());
  return { servers, client };
}

/** Runs an example and returns the lines that it printed. */
export async function printed(main: (servers: string) => Promise<void>, servers: string): Promise<string[]> {
  const log = vi.spyOn(console, "log").mockImplementation(() => {});
  using warn = vi.spyOn(processLogger(), "warn");
  try {
    await main(servers);
    expect(warn.mock.calls.map(([message]) => message).join()).not.toMatch(mixedVersions);
    return log.mock.calls.map(([line]) => (typeof line === "string" ? line : JSON.stringify(line)));
  } finally {
    log.mockRestore();
  }
}
