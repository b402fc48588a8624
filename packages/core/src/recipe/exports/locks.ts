export { LinkedQueue } from "../../linked-queue.ts";
export { beforeClose } from "../before-close.ts";
export { assertContendersFit, sharePlace } from "../first-in-line.ts";
export { checkSequence, nextSequence, sequenceLimits } from "../sequence-counter.ts";
