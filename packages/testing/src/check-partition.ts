import { InvalidArgumentError } from "@quorate/core";

/** @throws InvalidArgumentError if these ids of existing members leave one side of the partition empty */
export function checkPartition(ids: readonly number[], members: number): void {
  if (ids.length > 0 && new Set(ids).size < members) return;
  throw new InvalidArgumentError(
    `ids must be some but not all members, got [${ids.join(", ")}]; to end a partition, call heal()`,
  );
}
