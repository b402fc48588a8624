import type { Client } from "@quorate/core";
import type { Contended } from "../contended.ts";
import { noFence } from "./no-fence.ts";
import { noNotification } from "./no-notification.ts";
import { noOwnershipCheck } from "./no-ownership-check.ts";
import { noWaiting } from "./no-waiting.ts";
import type { BrokenOptions } from "./options.ts";

/** Creates a lock with a planted bug of a kind that real locks have had. The checker must detect each one. */
export function brokenLock(client: Client, options: BrokenOptions): Contended {
  switch (options.implementation) {
    case "no-ownership-check":
      return noOwnershipCheck(client, options);
    case "no-notification":
      return noNotification(client, options);
    case "no-fence":
      return noFence(client, options);
    case "no-waiting":
      return noWaiting(client, options);
  }
}
