/** The page's files as strings. `scripts/bundle.mjs` builds them from `src/page`. */
declare const files: { readonly html: string; readonly script: string; readonly style: string };
export default files;
