import { beforeAll, type WorkerGlobalState } from "vitest";

// A setup file for projects that mostly compute. Vitest turns each export into a getter, and each re-export into
// another one. Plain properties save a tenth of the CPU time. The packages have no `export let`, so no value changes.
// A spy on an export no longer reaches the modules that re-export it.
beforeAll(() => {
  // Not a public API. Without it, the tests are only slower.
  const worker = Reflect.get(globalThis, "__vitest_worker__") as Partial<WorkerGlobalState> | undefined;
  for (const { id, evaluated, exports } of worker?.evaluatedModules?.idToModuleMap.values() ?? []) {
    if (!evaluated || !/\/packages\/[^/]+\/src\/.*\.ts$/.test(id)) continue;
    for (const [name, value] of Object.entries(exports))
      Object.defineProperty(exports, name, { value, writable: true });
    // V8 stores these objects as hash tables, and gives them fast properties when it enumerates them as prototypes.
    for (const _ in Object.create(exports)) break;
  }
});
