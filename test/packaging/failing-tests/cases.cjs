// The tests that jest.cjs and node-test.cjs run. Their callbacks all resolve: only the leak check can fail them.
const { Queue } = require("@quorate/sync");

async function handleOnce(zookeeper, check) {
  const client = await zookeeper.connect();
  const [queue, stop] = [new Queue(client, "/invoices"), new AbortController()];
  await queue.put(17);
  const handle = ({ value }) => {
    stop.abort();
    check(value);
  };
  await queue.run(handle, { signal: stop.signal });
  await client.close();
}

async function createWithFault(zookeeper, path) {
  const client = await zookeeper.connect();
  zookeeper.server.failNext({ op: "create", path, when: "after" });
  await client.create("/orders").catch(() => client.exists("/orders"));
  await client.close();
}

/** @param assertEqual the runner's own assertion */
module.exports = (assertEqual) => ({
  "a fault triggers": (zookeeper) => createWithFault(zookeeper, "/orders"),
  "a fault never triggers": (zookeeper) => createWithFault(zookeeper, "/typo"),
  "a handler throws": (zookeeper) => handleOnce(zookeeper, () => JSON.parse("{")),
  "a handler fails an assertion": (zookeeper) => handleOnce(zookeeper, (value) => assertEqual(value, 18)),
});
