import { realTimers } from "@quorate/core/internal";
import { type ContainerRuntimeClient, getContainerRuntimeClient, ImageName } from "testcontainers";

/** Docker itself waits 30 s or more for an unresponsive registry. */
const registryTimeoutMs = 10_000;

/** The name under which Testcontainers pulls the image: with TESTCONTAINERS_HUB_IMAGE_NAME_PREFIX, if it has no registry. */
export function resolveImage(image: string): string {
  return ImageName.fromString(image).string;
}

/** Pulls the image if it is missing. @returns the reason if that fails */
export async function pullIfMissing(image: string): Promise<string | undefined> {
  try {
    const client = await getContainerRuntimeClient();
    const name = ImageName.fromString(image);
    if (await client.image.exists(name)) return undefined;
    if (!(await isRegistryReachable(client, name.string)))
      return `the registry did not respond within ${registryTimeoutMs / 1000} s`;
    await client.image.pull(name);
    // A pull that fails halfway does not reject.
    return (await client.image.exists(name)) ? undefined : "the download was not completed";
  } catch (error) {
    const message = error instanceof Error ? error.message : String(error);
    // The registry's message comes after that of Docker's API.
    return message.replace(/^\(HTTP code \d+\) [^-]* - /, "").trim();
  }
}

/** An error response also counts as reachable: the pull has the credentials, and will report the reason. */
async function isRegistryReachable(client: ContainerRuntimeClient, image: string): Promise<boolean> {
  const controller = new AbortController();
  const timer = realTimers.setTimeout(() => controller.abort(), registryTimeoutMs);
  const request = { path: `/distribution/${image}/json`, method: "GET", statusCodes: { 200: true } };
  // `getImage().distribution()` sends the same request, but cannot be aborted.
  const error = await new Promise<Error | null>((resolve) => {
    client.container.dockerode.modem.dial({ ...request, abortSignal: controller.signal }, resolve);
  });
  realTimers.clearTimeout(timer);
  return error?.name !== "AbortError";
}
