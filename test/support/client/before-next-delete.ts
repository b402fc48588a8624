import type { Session } from "@quorate/core";
import { vi } from "vitest";

/** Calls `happen` right before the session sends its next delete. */
export function beforeNextDelete(session: Session, happen: () => void): void {
  const send = session.delete.bind(session);
  vi.spyOn(session, "delete").mockImplementationOnce((...args) => {
    happen();
    return send(...args);
  });
}
