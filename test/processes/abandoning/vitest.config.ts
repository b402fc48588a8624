import { defineConfig } from "vitest/config";

/** For the vitest that abandoned-ensembles.test.ts starts. It loads the built packages, as a user's does. */
export default defineConfig({ test: { include: ["*.spec.ts"], server: { deps: { external: [/\/dist\//] } } } });
