import type { Server } from "node:http";
import { NestFactory } from "@nestjs/core";
import { AppModule } from "./app.module";

async function bootstrap(): Promise<void> {
  const app = await NestFactory.create(AppModule);
  const server: Server = app.getHttpServer();
  app.enableShutdownHooks();
  // Nest would wait forever for a keep-alive connection that stays busy.
  for (const signal of ["SIGTERM", "SIGINT"]) {
    process.once(signal, () => {
      server.prependListener("request", (_, response) => response.setHeader("connection", "close"));
      server.keepAliveTimeout = 1; // for the requests that are already in flight
      setTimeout(() => server.closeAllConnections(), 27_000).unref();
    });
  }
  await app.listen(Number(process.env.PORT ?? 3000), process.env.HOST ?? "127.0.0.1");
  console.log(`serving at ${await app.getUrl()}`);
}

void bootstrap();
