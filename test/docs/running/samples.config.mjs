/** For the samples that run in a vitest of their own. It loads the built packages directly, as it does installed ones. */
export default {
  test: { include: ["*.spec.ts"], server: { deps: { external: [/\/packages\/\w+\/dist\//] } } },
};
