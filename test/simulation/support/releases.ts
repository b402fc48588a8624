/** One release with persistent watches, and one with only one-shot watches. */
export const releases = ["3.9.6", "3.4.13"] as const;
