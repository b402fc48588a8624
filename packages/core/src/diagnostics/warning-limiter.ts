/** Allows one warning per interval. The returned function takes the time, and returns whether to log the warning. */
export function warningLimiter(intervalMs: number): (nowMs: number) => boolean {
  let nextAt = Number.NEGATIVE_INFINITY;
  return (nowMs) => {
    if (nowMs < nextAt) return false;
    nextAt = nowMs + intervalMs;
    return true;
  };
}
