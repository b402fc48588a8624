/**
 * A service that uses every package that can be bundled. It is valid JavaScript, and the bundlers receive it as such.
 * It prints its results as one line of JSON.
 */
import * as config from "@quorate/config";
import * as core from "@quorate/core";
import * as leader from "@quorate/leader";
import * as liveness from "@quorate/liveness";
import * as lock from "@quorate/lock";
import * as registry from "@quorate/registry";
import * as schedule from "@quorate/schedule";
import * as sync from "@quorate/sync";

async function main() {
  const client = await core.connect(process.env["QUORATE_CONNECT"] ?? "");
  const services = new registry.ServiceRegistry(client);
  try {
    const member = await new liveness.Group(client, "/workers").join("worker-1");
    await services.register({ name: "orders", address: "127.0.0.1", port: 8080 });
    const orders = await services.discover("orders");
    await client.create("/app.json", '{ "size": 8 }');
    await client.create("/app.yaml", "size: 8");
    await client.create("/app.toml", "size = 8");
    await client.create("/app.properties", "size = 8");
    const watchers = await Promise.allSettled([
      config.ConfigWatcher.open(client, "/app.json"),
      config.ConfigWatcher.open(client, "/app.yaml", { codec: "yaml" }),
      config.ConfigWatcher.open(client, "/app.toml", { codec: "toml" }),
      config.ConfigWatcher.open(client, "/app.properties", { codec: "properties" }),
    ]);
    const missing = await client.get("/missing").catch((error) => error);
    const found = {
      lock: await new lock.Mutex(client, "/locks/report").run((lease) => lease.fencingToken > 0n),
      leader: await new leader.LeaderLatch(client, "/leaders/report").run((term) => term.fencingToken > 0n),
      liveness: member.isPresent,
      registry: orders.pick()?.port,
      sync: Number((await new sync.AtomicCounter(client, "/counter").increment()).after),
      schedule: new schedule.Schedule(client, "/schedule", { cron: "0 3 * * *" }).next().length,
      config: watchers.map((each) => (each.status === "fulfilled" ? each.value.value : String(each.reason))),
      error: [missing instanceof core.NoNodeError, String(missing)],
      // Minification renames classes, but must not change the names of errors.
      renamed: [core, config, lock, registry, schedule, sync].flatMap((exported) =>
        Object.entries(exported).filter(([name, value]) => name.endsWith("Error") && value.name !== name),
      ),
    };
    console.log(JSON.stringify(found));
  } finally {
    await services.close();
    await client.close();
  }
}

main().catch((error) => {
  console.error(error);
  process.exitCode = 1;
});
