import { describe, expect, test } from "vitest";
import { DockerMember } from "../../src/ensemble/docker/member.ts";

type Container = ConstructorParameters<typeof DockerMember>[1];

/** A container whose pause() fails with each of these messages in turn, and then succeeds. */
function refusing(...refusals: string[]): Container {
  const pause = async (): Promise<void> => {
    const refusal = refusals.shift();
    if (refusal !== undefined) throw new Error(refusal);
  };
  return { pause } as unknown as Container;
}

const frozenTooSlowly = "Cannot pause container 8e1a: OCI runtime pause failed: unable to freeze: unknown";

describe("DockerMember.pause()", () => {
  test("retries when the runtime is unable to freeze the container", async () => {
    const refusals = [frozenTooSlowly, frozenTooSlowly];
    const member = new DockerMember(1, refusing(...refusals), "localhost", { client: 2181, secure: 2281 });
    await expect(member.pause()).resolves.toBeUndefined();
  });

  test("rejects immediately for any other error", async () => {
    const member = new DockerMember(1, refusing("no such container"), "localhost", { client: 2181, secure: 2281 });
    await expect(member.pause()).rejects.toThrow("no such container");
  });
});
