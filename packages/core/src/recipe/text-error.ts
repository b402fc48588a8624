/** Bytes cannot be decoded. The message shows nothing of the data, and continues a sentence that begins with the name of the bytes. */
export class TextError extends Error {}

/** The data exceeds a limit that protects the reader's heap or stack. The message names the limit. */
export class LimitError extends TextError {}
