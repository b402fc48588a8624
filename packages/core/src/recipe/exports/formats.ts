export { assertDepth, DecodedSize, sizes, slotBytes, valueLimits } from "../decoded-size.ts";
export { exceededLimit } from "../format.ts";
export { parseJson } from "../parse-json.ts";
export { LimitError } from "../text-error.ts";
