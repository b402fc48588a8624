import type { Server } from "node:http";
import { NestFactory } from "@nestjs/core";
import { Client } from "@quorate/core";
import { AppModule } from "./app.module";

async function bootstrap(): Promise<void> {
  const app = await NestFactory.create(AppModule);
  const server: Server = app.getHttpServer();
  app.enableShutdownHooks();
  // Nest would wait forever for a response that never ends.
  const limitShutdown = () => setTimeout(() => server.closeAllConnections(), 27_000).unref();
  for (const signal of ["SIGTERM", "SIGINT"]) process.once(signal, limitShutdown);
  await app.listen(Number(process.env.PORT ?? 3000), process.env.HOST ?? "127.0.0.1");
  void app.get(Client).closed.then(async (error) => {
    if (error === undefined) return; // otherwise the servers have rejected a login
    limitShutdown();
    await app.close();
    process.exit(1);
  });
  console.log(`serving at ${await app.getUrl()}`);
}

void bootstrap();
