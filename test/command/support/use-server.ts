import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { EmbeddedServer } from "@quorate/testing";
import { afterAll, beforeAll } from "vitest";

export interface ServerScene {
  readonly server: EmbeddedServer;
  /** The options that connect the command to the server. */
  readonly options: { readonly connect: string };
  /** An empty temporary directory for this test file. */
  readonly directory: string;
}

/** Provides an embedded server and a temporary directory to the tests of a file. */
export function useServer(arrange: (scene: ServerScene) => void): void {
  let scene: ServerScene | undefined;
  beforeAll(async () => {
    const server = await EmbeddedServer.start();
    const directory = await mkdtemp(join(tmpdir(), "quorate-command-"));
    scene = { server, options: { connect: server.connectString }, directory };
    arrange(scene);
  });
  afterAll(async () => {
    await scene?.server.close();
    if (scene !== undefined) await rm(scene.directory, { recursive: true, force: true });
  });
}
