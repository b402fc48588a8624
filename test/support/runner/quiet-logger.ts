import { silentLogger } from "../../../packages/core/src/diagnostics/logger.ts";
import { sharedState } from "../../../packages/core/src/runtime/realm.ts";

// A setup file. The tests cause faults on purpose, so the default logger of their own process prints nothing.
sharedState("default-logger", () => silentLogger);
