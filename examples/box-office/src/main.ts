import { SimulationError, simulate } from "@quorate/testing/simulation";
import { fenced, unfenced } from "./box-office.ts";
import { evening } from "./evening.ts";

try {
  await simulate({ runs: 1_000 }, (world) => evening(world, unfenced));
} catch (error) {
  if (!(error instanceof SimulationError)) throw error;
  console.log(`Without fencing: ${error.message}\n`);
}
await simulate({ runs: 20 }, (world) => evening(world, fenced));
console.log("With fencing: no seat was sold twice in 20 runs.");
