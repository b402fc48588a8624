import type { Watch } from "@quorate/core";

export interface FollowOptions {
  /** Whether to include `resync` events. Default true. */
  readonly resyncs?: boolean;
}

/** Consumes a watch. The returned array gets `type path` for each event, and finally `end` or the error's name. */
export function follow(watch: Watch, { resyncs = true }: FollowOptions = {}): string[] {
  const seen: string[] = [];
  const read = async (): Promise<void> => {
    for await (const { type, path } of watch) {
      if (resyncs || type !== "resync") seen.push(`${type} ${path}`);
    }
    seen.push("end");
  };
  read().catch((error: Error) => seen.push(error.name));
  return seen;
}
