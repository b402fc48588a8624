import { fileURLToPath } from "node:url";

const preload = fileURLToPath(new URL("optimize-later.cjs", import.meta.url));

/** `NODE_OPTIONS` for npm, compilers, bundlers and other tools that run for a few seconds. */
export const toolOptions: string = `--require ${JSON.stringify(preload)}`;
