import type { CodeBlock } from "./documents.ts";

const path = "test/docs/express-sample.ts";

/** The Fastify sample of frameworks.md, with the changes that the page's section on Express describes. */
export const expressSample: CodeBlock = {
  path,
  name: path,
  line: 10,
  code: `import { once } from "node:events";
import type { AddressInfo } from "node:net";
import { connect, znodePath } from "@quorate/core";
import { Mutex } from "@quorate/lock";
import { ServiceRegistry } from "@quorate/registry";
import closeWithGrace from "close-with-grace";
import express from "express";

const app = express();
const client = await connect(process.env["QUORATE_CONNECT"] ?? "127.0.0.1:2181", {
  waitForSession: false,
  closeOnExit: true,
});

app.get("/livez", (_, response) => void response.send("ok"));
app.post("/orders/:order", async ({ params: { order } }, response) => {
  const mutex = new Mutex(client, znodePath\`/locks/orders/\${order}\`);
  const text = await mutex.run(() => \`order \${order} is in the ledger\`, { timeoutMs: 5_000 });
  response.type("text").send(text);
});

const server = app.listen(Number(process.env["PORT"] ?? 8080));
await once(server, "listening");
const { port } = server.address() as AddressInfo;
console.log(\`listening on port \${port}\`);
await new ServiceRegistry(client).register({ name: "orders", port }); // waits for ZooKeeper

const stop = () => client.shutdown({ httpServers: [server] });
closeWithGrace({ delay: 29_000, skip: ["uncaughtException", "unhandledRejection"] }, stop);
void client.closed.then((error) => error && stop().then(() => process.exit(1))); // a rejected login
console.log("serving orders");
`,
};
