/** Runs an embedded server in its own process. Reports its connect string, and its memory use on request. */
import { EmbeddedServer } from "@quorate/testing";

const server = await EmbeddedServer.start({ tickTimeMs: 2000 });
process.on("message", () => {
  (globalThis as { gc?: () => void }).gc?.();
  process.send?.({ rssBytes: process.memoryUsage.rss(), znodes: server.stats.znodes, watches: server.stats.watches });
});
process.send?.({ connectString: server.connectString });
