import { randomUUID } from "node:crypto";
import type { Client } from "@quorate/core";

/** Creates a root znode for one test, so that tests can share an ensemble without interfering. */
export async function ownPath(client: Client): Promise<string> {
  const { path } = await client.create(`/test-${randomUUID()}`);
  return path;
}
