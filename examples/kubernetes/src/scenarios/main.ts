/** Deploys the example into a new namespace, runs the named scenarios (by default all) under load, and deletes it. */
import { fileURLToPath } from "node:url";
import { Namespace } from "./namespace.ts";
import { scenarios, settle } from "./scenarios.ts";

async function deploy(namespace: Namespace): Promise<void> {
  await namespace.kubectl("apply -k", fileURLToPath(new URL("../..", import.meta.url)));
  await namespace.kubectl('patch cronjob/report -p {"spec":{"suspend":true}}');
  await namespace.ready("orders", 3);
  const [image] = await namespace.pods("app=orders", ".spec.containers[0].image");
  const servers = await namespace.kubectl("exec deployment/orders -- sh -c", "echo $QUORATE_CONNECT");
  await namespace.kubectl(
    `run load --image=${image} --labels=app=load --restart=Never --command -- tini -- node`,
    "/repository/examples/kubernetes/dist/scenarios/load.js",
    servers,
    `http://orders.${namespace.name}.svc`,
  );
  await namespace.ready("load", 1);
  await namespace.collectLogs("load");
  await settle(namespace);
}

function describeRequests(namespace: Namespace, since: number): string {
  const failures = namespace.logged("failure", since);
  const total = failures.length + namespace.logged("response", since).length;
  const throughRegistry = failures.filter(({ detail }) => detail === "registry").length;
  return `${failures.length} of ${total} requests failed (${throughRegistry} through the registry)`;
}

const [context, ...names] = process.argv.slice(2);
// kubectl would take an empty context for the current one.
if (!context || context.startsWith("-") || !names.every((name) => Object.hasOwn(scenarios, name))) {
  console.error(`usage: node main.js <kubectl context> [${Object.keys(scenarios).join(" | ")}]...`);
  process.exit(64);
}

const interrupt = new AbortController();
for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => interrupt.abort());

try {
  await using namespace = await Namespace.create(context, interrupt.signal);
  console.log(`deploying into ${namespace.name}`);
  await deploy(namespace);
  for (const name of names.length > 0 ? names : Object.keys(scenarios)) {
    const start = Date.now();
    try {
      console.log(`ok ${name}: ${await scenarios[name]?.(namespace, start)}; ${describeRequests(namespace, start)}`);
    } catch (error) {
      interrupt.signal.throwIfAborted();
      console.log(`FAILED ${name}: ${String(error)}; ${describeRequests(namespace, start)}`);
      process.exitCode = 1;
    }
  }
} catch (error) {
  console.error(String(error));
  process.exitCode = 1;
}
