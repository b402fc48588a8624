import { connect } from "@quorate/core";
import { ServiceRegistry } from "@quorate/registry";
import { startFrontend } from "./frontend.ts";
import { startGreetings } from "./greetings.ts";

/** Runs two instances of a service, a frontend that calls them, and a user that finds the frontend in the registry. */
export async function main(servers: string): Promise<void> {
  await using first = await startGreetings({ servers });
  await using frontend = await startFrontend({ servers });
  await using user = await connect(servers);
  await using pages = await new ServiceRegistry(user).discover("frontend");
  await pages.waitFor({ atLeast: 1, timeoutMs: 10_000 });
  console.log(`greetings ${first.id} and frontend ${frontend.id} are up`);

  const greet = async (): Promise<string> => {
    const response = await fetch(pages.resolve(undefined, { path: "hello/Ada" }), {
      signal: AbortSignal.timeout(15_000),
    });
    if (!response.ok) throw new Error(`the frontend responded with status ${response.status}`);
    const body = (await response.json()) as { readonly from: string };
    console.log(JSON.stringify(body));
    return body.from;
  };
  await greet();
  {
    await using second = await startGreetings({ servers });
    console.log(`greetings ${second.id} is up too`);
    // The frontend soon discovers the new instance, and then balances requests across both.
    const instances = new Set<string>();
    while (instances.size < 2) instances.add(await greet());
  }
  console.log("the second instance has stopped");
  await greet();
}
