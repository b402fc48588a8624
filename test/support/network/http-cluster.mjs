// Four HTTP workers share a port. The primary sends its parent that port, and kills the workers when the parent disconnects.
import cluster from "node:cluster";
import { once } from "node:events";
import { createServer } from "node:http";

if (cluster.isPrimary) {
  const workers = Array.from({ length: 4 }, () => cluster.fork());
  process.once("disconnect", () => {
    for (const worker of workers) worker.process.kill("SIGKILL");
  });
  process.send(await Promise.all(workers.map(async (worker) => (await once(worker, "listening"))[0].port)));
} else {
  createServer((_, response) => response.setHeader("connection", "close").end("worker")).listen(0, "127.0.0.1");
}
