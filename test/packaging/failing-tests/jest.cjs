const { afterEach, beforeEach, expect, test } = require("@jest/globals");
const { TestZooKeeper } = require("@quorate/testing");
const cases = require("./cases.cjs");

let zookeeper;
let check;

beforeEach(async () => {
  zookeeper = await TestZooKeeper.open();
  check = await zookeeper.checkLeaks();
});
afterEach(() => check.verify().finally(() => zookeeper.close()));

const assertEqual = (actual, expected) => expect(actual).toBe(expected);
test.each(Object.entries(cases(assertEqual)))("%s", (_, run) => run(zookeeper));
