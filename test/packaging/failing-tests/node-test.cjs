const assert = require("node:assert/strict");
const { test } = require("node:test");
const { TestZooKeeper } = require("@quorate/testing");
const cases = require("./cases.cjs");

for (const [title, run] of Object.entries(cases(assert.equal))) {
  void test(title, async (t) => {
    const zookeeper = await TestZooKeeper.open();
    const check = await zookeeper.checkLeaks();
    t.after(async () => {
      try {
        await check.verify();
      } finally {
        await zookeeper.close();
      }
    });
    await run(zookeeper);
  });
}
