// A setup file. Stryker clears the current test before its `onTestFinished()` callbacks. It would take all code that
// they reach, such as `close()`, for code that runs while its module loads, and run every test for those mutants.
const stryker = Reflect.get(globalThis, "__stryker__") as { currentTestId?: string } | undefined;
let testId = stryker?.currentTestId;

Object.defineProperty(stryker ?? {}, "currentTestId", {
  configurable: true,
  get: () => testId,
  set(id: string | undefined) {
    testId = id ?? testId;
  },
});
