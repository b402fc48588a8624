import { checkNumber, checkSnapshotOptions } from "@quorate/core/internal";
import type { ErrorContext } from "@quorate/core/recipe";
import type { SnapshotSettings } from "./view-snapshot.ts";

/** The options that `discover()` and the dispatcher share for outages and new instances. */
export interface AvailabilityOptions {
  /**
   * If all enabled instances vanish together, as after the ensemble lost its data, keeps serving them for this many
   * milliseconds, with `stale` set. Default 0: the service is empty immediately.
   *
   * - Only enabled instances that pass the filter count. An instance that was drained, or changed just before its
   *   removal, is not kept, so draining the last instance keeps none.
   * - If all are removed together, `watch()` yields nothing. If they are removed one by one, at most 2.5 s (or
   *   `keepLastMs`) apart, each is removed, and all are added again when the last one vanishes.
   * - If the first instance to register is a kept one, the others are probably alive too. Each stays until it returns
   *   or the time has passed, so that the first does not get all the traffic. An instance is recognized by its `id` and
   *   `registrationTimeUTC`.
   * - If the first instance to register is new or has restarted, the kept ones are removed immediately.
   *
   * A warning is logged when instances are kept, and when the time has passed.
   */
  readonly keepLastMs?: number | undefined;
  /**
   * A local file that stores the instances, so that the application can start while ZooKeeper is unreachable. Its mode
   * is 0600, and a missing directory is created with mode 0700. The dispatcher stores the service names in this file,
   * and each service in `<file>.<name>`.
   *
   * The file is limited to 48 MiB. It is replaced atomically on `close()` and after a change: at most once a second, or
   * every 2 s with 2,000 instances. Discovery continues without a file that is corrupted, belongs to another service or
   * cannot be written.
   *
   * Kept instances stay in the file until `keepLastMs` has passed. A process that starts and finds no enabled instance
   * keeps those of the file for `keepLastMs`, whatever the file's age. Without `keepLastMs`, an empty service empties
   * the file.
   *
   * The payloads are not encrypted. A view ignores the file of another chroot. A file written for other ZooKeeper
   * servers applies only while no server responds, even with `keepLastMs`.
   */
  readonly snapshotFile?: string | undefined;
  /**
   * How long discovery waits for ZooKeeper before it falls back to the snapshot, in milliseconds; at most `timeoutMs`.
   * Default 2,000.
   */
  readonly snapshotAfterMs?: number | undefined;
  /**
   * The time in milliseconds over which a new instance's share of picks grows linearly from 1% to its full size, from
   * when this process first sees it enabled. `sticky()` ignores it. Default 0: no warm-up.
   *
   * The instances that `discover()` finds at the start count as warm. An instance warms up again after a restart or a
   * drain, but not after a lost session or a failed health check.
   *
   * Shares are relative, so a sole candidate is always picked. With `leastLoaded()`, an idle new instance gets up to
   * twice its share. A custom strategy is called again if its choice is rejected, until it has made the same choice 32
   * times in a row.
   */
  readonly warmUpMs?: number | undefined;
}

/** @throws InvalidArgumentError */
export function checkAvailabilityOptions(
  options: AvailabilityOptions,
  context: ErrorContext,
): { readonly keepLastMs: number; readonly warmUpMs: number; readonly snapshot: SnapshotSettings | undefined } {
  const { keepLastMs = 0, warmUpMs = 0 } = options;
  checkNumber("keepLastMs", keepLastMs, { min: 0, max: Number.POSITIVE_INFINITY }, context);
  checkNumber("warmUpMs", warmUpMs, { min: 0 }, context);
  const { snapshotFile, snapshotAfterMs } = checkSnapshotOptions(options, context);
  return { keepLastMs, warmUpMs, snapshot: snapshotFile === undefined ? undefined : { snapshotFile, snapshotAfterMs } };
}
