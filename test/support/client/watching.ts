import type { Watch } from "@quorate/core";

/** Consumes a watch. The returned array gets `type path` for each event, and finally `end` or the error's name. */
export function follow(watch: Watch): string[] {
  const seen: string[] = [];
  const read = async (): Promise<void> => {
    for await (const { type, path } of watch) seen.push(`${type} ${path}`);
    seen.push("end");
  };
  read().catch((error: Error) => seen.push(error.name));
  return seen;
}
