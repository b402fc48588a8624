import { realTimers } from "@quorate/core/internal";
import { type ContainerRuntimeClient, getContainerRuntimeClient, ImageName } from "testcontainers";

/** Docker itself waits half a minute and longer for a registry that does not answer. */
const registryBoundMs = 10_000;

/** Gets the image, unless Docker has it. @returns the reason if that fails */
export async function whyNoImage(image: string): Promise<string | undefined> {
  try {
    const client = await getContainerRuntimeClient();
    const name = ImageName.fromString(image);
    if (await client.image.exists(name)) return undefined;
    if (!(await registryAnswers(client, image))) return `its registry has not answered for ${registryBoundMs / 1000} s`;
    await client.image.pull(name);
    // A pull that fails halfway ends like any other.
    return (await client.image.exists(name)) ? undefined : "the download was not completed";
  } catch (error) {
    const message = error instanceof Error ? error.message : String(error);
    // The registry's message comes after that of Docker's API.
    return message.replace(/^\(HTTP code \d+\) [^-]* - /, "").trim();
  }
}

/** A refusal counts as an answer: a pull has the credentials, and reports the reason. */
async function registryAnswers(client: ContainerRuntimeClient, image: string): Promise<boolean> {
  const controller = new AbortController();
  const timer = realTimers.setTimeout(() => controller.abort(), registryBoundMs);
  const request = { path: `/distribution/${image}/json`, method: "GET", statusCodes: { 200: true } };
  // `getImage().distribution()` asks the same, but the caller cannot abort it.
  const error = await new Promise<Error | null>((resolve) => {
    client.container.dockerode.modem.dial({ ...request, abortSignal: controller.signal }, resolve);
  });
  realTimers.clearTimeout(timer);
  return error?.name !== "AbortError";
}
