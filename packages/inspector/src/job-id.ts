/** An item's token: the job id, and up to two characters that change when the item moves. */
const tokenPattern = /^(?:q-?\d+-(?:[ta]\d+-)*g[\da-z]+-(?=[\da-z]+--?\d+$))?([\da-z]{18})[\da-z]{0,2}(?:--?\d+)?$/;

/**
 * The job id in a queue's job id or item id. Undefined for any other string, and for the item id of an earlier release,
 * which does not contain it. The page uses this too, so it cannot import the queue's parser.
 */
export function jobIdIn(id: string): string | undefined {
  return tokenPattern.exec(id)?.[1];
}
