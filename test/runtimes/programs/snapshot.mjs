// Saves a configuration's snapshot. Arguments: the connect string and the snapshot file.
import { ConfigWatcher } from "@quorate/config";
import { connect } from "@quorate/core";

const [servers, snapshotFile] = process.argv.slice(2);
const client = await connect(servers);
const config = await ConfigWatcher.open(client, "/config", { snapshotFile });
await config.close();
await client.close();
