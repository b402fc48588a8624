import { describe, expect, test } from "vitest";
import { DockerMember } from "../../src/ensemble/docker/member.ts";

type Container = ConstructorParameters<typeof DockerMember>[1];

/** A container whose pause() fails with each of these messages in turn, and then succeeds. */
function failingToPause(...errors: string[]): Container {
  const pause = async (): Promise<void> => {
    const message = errors.shift();
    if (message !== undefined) throw new Error(message);
  };
  return { pause } as unknown as Container;
}

const frozenTooSlowly = "Cannot pause container 8e1a: OCI runtime pause failed: unable to freeze: unknown";

describe("DockerMember.pause()", () => {
  test("retries when the runtime is unable to freeze the container", async () => {
    const errors = [frozenTooSlowly, frozenTooSlowly];
    const member = new DockerMember(1, failingToPause(...errors), "localhost", { client: 2181, secure: 2281 });
    await expect(member.pause()).resolves.toBeUndefined();
  });

  test("rejects immediately for any other error", async () => {
    const member = new DockerMember(1, failingToPause("no such container"), "localhost", {
      client: 2181,
      secure: 2281,
    });
    await expect(member.pause()).rejects.toThrow("no such container");
  });
});

test.each(["start", "stop"] as const)(
  "DockerMember.%s() ignores only the error of an overlapping call",
  async (call) => {
    const failingWith = (statusCode: number): Promise<void> => {
      const container = { [call]: () => Promise.reject(Object.assign(new Error("failed"), { statusCode })) };
      return new DockerMember(1, container as unknown as Container, "localhost", { client: 2181, secure: 2281 })[
        call
      ]();
    };
    await expect(failingWith(304)).resolves.toBeUndefined();
    await expect(failingWith(500)).rejects.toThrow("failed");
  },
);
