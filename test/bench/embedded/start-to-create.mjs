// Starts the embedded server and creates a znode, for the given number of rounds, and prints the milliseconds of each
// round. It is plain JavaScript on the built packages, so it measures the startup that users see.
import { connect } from "@quorate/core";
import { EmbeddedServer } from "@quorate/testing";

for (let round = 0; round < Number(process.argv[2]); round++) {
  const start = performance.now();
  const server = await EmbeddedServer.start();
  const client = await connect(server.connectString);
  await client.create("/first");
  console.log(performance.now() - start);
  await client.close();
  await server.close();
}
