import { ServiceRegistry } from "@quorate/registry";
import { createDispatcher } from "@quorate/registry/undici";
import fastify from "fastify";
import { fetch } from "undici";
import { RunningService, type ServiceOptions } from "./running-service.ts";

/** Calls the greetings service by name. The dispatcher picks an instance and avoids failing ones. */
export function startFrontend(options: Omit<ServiceOptions, "name" | "routes">): Promise<RunningService> {
  return RunningService.start(fastify(), {
    ...options,
    name: "frontend",
    routes: (app, client) => {
      const dispatcher = createDispatcher(new ServiceRegistry(client));
      app.addHook("onClose", () => dispatcher.close());
      app.get<{ Params: { name: string } }>("/hello/:name", async ({ params }) => {
        const url = `http://greetings.service/greet?name=${encodeURIComponent(params.name)}`;
        const response = await fetch(url, { dispatcher, signal: AbortSignal.timeout(10_000) });
        if (!response.ok) throw new Error(`greetings responded with status ${response.status}`);
        return response.json();
      });
    },
  });
}
