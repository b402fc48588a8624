/** Discovers a service, and reports the memory per instance. */
import { connect } from "@quorate/core";
import { type Service, ServiceRegistry } from "@quorate/registry";
import { growthOfEach, memory } from "./memory.ts";
import { serveCommands } from "./serve-commands.ts";

async function keep(servers: string, basePath: string, instances: number): Promise<object> {
  await using client = await connect(servers);
  const viewOf = (directory: string): Promise<Service> =>
    new ServiceRegistry(client, { basePath: `${basePath}/${directory}` }).discover("orders");
  // A small service first, to exclude one-time costs such as compiled code.
  await using few = await viewOf("few");
  const before = memory();
  await using many = await viewOf("many");
  const seen = [few.instances.length, many.instances.length];
  if (seen[1] !== instances) throw new Error(`${seen.join(" and ")} instances`);
  return growthOfEach(before, memory(), instances);
}

await serveCommands({ keep });
