// A tool that runs for a few seconds spends a fifth of its CPU time on optimizing functions that it then hardly calls.
// NODE_OPTIONS does not accept this flag of V8, and later versions of Node.js do not have it.
if (process.versions.node.startsWith("20.")) require("node:v8").setFlagsFromString("--interrupt-budget=1000000");
