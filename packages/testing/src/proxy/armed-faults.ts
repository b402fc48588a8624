import { sharedState } from "@quorate/core/internal";
import type { ReplyDrop, ReplyMatch } from "./reply-drop.ts";

/** A fault that a test has armed. */
export interface ArmedFault {
  readonly call: "failNext" | "dropReply";
  readonly match: ReplyMatch;
  readonly drop: ReplyDrop;
  /** The embedded server, or the ports of the proxy and of its targets. A proxy adds a target's port when it dials. */
  readonly location: { readonly server: object } | { readonly ports: ReadonlySet<number> };
}

/** A test creates its proxies itself, so the leak check has no reference to them and must be notified of their faults. */
export const armedFaultListeners: Set<(fault: ArmedFault) => void> = sharedState(
  "armed-fault-listeners",
  () => new Set(),
);

export function announceFault(fault: ArmedFault): void {
  for (const listener of armedFaultListeners) listener(fault);
}
