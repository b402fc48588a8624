import {
  type Acl,
  type Client,
  type ConnectOptions,
  type Driver,
  openAcl,
  Permission,
  wireDriver,
} from "@quorate/core";
import { catchNoAuth, historyName, parentPath } from "@quorate/core/internal";
import type { Output } from "./output.ts";
import { safeLine } from "./safe-text.ts";

/** Bounds the extra requests of a large import. */
const maxAclReads = 100;
/** A private copy, which distinguishes the default from an open ACL that the user or an export asked for. */
const defaultAcl = [...openAcl];
const remedy =
  "protect the open znodes with quorate acl --set, and start quorate with a --default-acl that includes the services, or with --default-acl open";

export const isOpen = ({ id, perms }: Acl): boolean =>
  id.scheme === "world" && (perms | Permission.admin) === Permission.all;

/**
 * Returns options with which a client warns once if its default ACL leaves a znode open below a protected one. They
 * wrap the driver, because only the driver sees every create of the recipes, with its ACL.
 */
export function warnOfOpenZnodes(out: Pick<Output, "warn">, chroot: string): ConnectOptions {
  const driver = wireDriver();
  const checked = new Set<string>();
  let hasWarned = false;
  const open: Driver["open"] = (options, events) => {
    const session = driver.open(options, events);
    const request = session.request.bind(session);
    const checkParent = async (path: string): Promise<void> => {
      if (hasWarned || checked.has(path) || checked.size >= maxAclReads) return;
      checked.add(path);
      const parent = await catchNoAuth(request({ op: "getAcl", path }));
      if (hasWarned || (parent !== "unreadable" && parent.acl.some(isOpen))) return;
      hasWarned = true;
      const name = path.startsWith(chroot) ? path.slice(chroot.length) || "/" : `${path} (above the chroot)`;
      out.warn(`${safeLine(name)} is protected, but anyone can read and change the new znodes below it; ${remedy}`);
    };
    session.request = (operation) => {
      const response = request(operation);
      const sent = operation as Parameters<typeof request>[0];
      const writes = sent.op === "multi" ? sent.operations : [sent];
      for (const write of writes) {
        if (!("acl" in write) || write.op === "setAcl") continue;
        // A history copies the ACL of its configuration, which an earlier command may have left open.
        const isOpenHistory = write.path.includes(`/${historyName}/`) && write.acl.some(isOpen);
        if (write.acl !== defaultAcl && !isOpenHistory) continue;
        // A znode that its own transaction deletes is never visible.
        if (writes.some((other) => other.op === "delete" && other.path === write.path)) continue;
        response.then(() => checkParent(parentPath(write.path))).catch(() => {});
      }
      return response;
    };
    return session;
  };
  return { acl: defaultAcl, driver: { ...driver, open } };
}
