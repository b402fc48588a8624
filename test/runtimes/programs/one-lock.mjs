// Acquires and releases a lock on the servers in the first argument.
import { connect } from "@quorate/core";
import { Mutex } from "@quorate/lock";

const client = await connect(process.argv[2]);
await new Mutex(client, "/lock").run(() => console.log("held"));
await client.close();
