export { beforeClose } from "../before-close.ts";
export { checkSequence, nextSequence, sequenceLimits } from "../sequence-counter.ts";
