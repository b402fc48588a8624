import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { EmbeddedServer } from "@quorate/testing";
import { afterAll, beforeAll } from "vitest";

export interface ServerScene {
  readonly server: EmbeddedServer;
  /** For the command to be connected to it. */
  readonly options: { readonly connect: string };
  /** An empty one of the file's own. */
  readonly directory: string;
}

/** An embedded server for the tests of a file, and a directory. */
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
