/**
 * The bytes cannot be decoded. The message includes no data, and is a predicate such as "is not valid gzip": the caller
 * adds the subject.
 */
export class TextError extends Error {}

/** The data exceeds a limit that protects the reader's heap or stack. The message names the limit. */
export class LimitError extends TextError {}
