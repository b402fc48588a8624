import type { Session } from "@quorate/core";
import { ignoreNoNode, isPermanentError, retryInSession } from "@quorate/core/recipe";
import type { ServiceInstance } from "../entry/service-instance.ts";

const format = "quorate-drains/1";

/** Several hundred changes. The oldest are dropped first, because their registrations have most likely read them. */
const maxBytes = 32 * 1024;

type Identity = Pick<ServiceInstance, "id" | "registrationTimeUTC">;

/** An operator's last change of one registration. The service directory's data lists them, oldest first. */
interface RecordedChange extends Identity {
  readonly enabled: boolean;
  /** The entry's `mzxid` before the change, in decimal. A registration that knows a higher one has read the change. */
  readonly after: string;
}

/**
 * Returns the data of a service's directory with this change in its drain record. Returns undefined if the directory
 * has other data, which must be kept, or if the id alone exceeds the record's size.
 *
 * @param mzxid that of the entry before the change
 * @internal
 */
export function drainRecordWith(
  directoryData: Uint8Array | null,
  { id, registrationTimeUTC, serviceType, enabled }: ServiceInstance,
  mzxid: bigint,
): string | undefined {
  // Only sequential registrations can have entries with the same id at the same time.
  const isReplaced = (old: RecordedChange): boolean =>
    old.id === id && (serviceType !== "DYNAMIC_SEQUENTIAL" || old.registrationTimeUTC === registrationTimeUTC);
  const changes = changesIn(directoryData)?.filter((old) => !isReplaced(old));
  if (changes === undefined) return undefined;
  changes.push({ id, registrationTimeUTC, enabled, after: String(mzxid) });
  for (; changes.length > 0; changes.shift()) {
    const record = JSON.stringify({ format, changes });
    if (Buffer.byteLength(record) <= maxBytes) return record;
  }
  return undefined;
}

/**
 * Reads the `enabled` that an operator has set for this registration after `knownZxid`, if any. An unreadable directory
 * has no record, because a client may be allowed only to register.
 *
 * @throws a transient error; the error that ended the session
 */
export async function readMissedChange(
  session: Session,
  directory: string,
  { id, registrationTimeUTC }: Identity,
  knownZxid: bigint,
): Promise<boolean | undefined> {
  const znode = await ignoreNoNode(retryInSession(session, () => session.get(directory))).catch((error: unknown) => {
    if (session.signal.aborted || !isPermanentError(error)) throw error;
    return undefined;
  });
  const changes = changesIn(znode?.data ?? null);
  const change = changes?.find((one) => one.id === id && one.registrationTimeUTC === registrationTimeUTC);
  return change !== undefined && BigInt(change.after) >= knownZxid ? change.enabled : undefined;
}

/** Returns undefined if the data is neither empty nor a drain record. */
function changesIn(data: Uint8Array | null): RecordedChange[] | undefined {
  if (data === null || data.length === 0) return [];
  try {
    const record = JSON.parse(Buffer.from(data).toString()) as { format: unknown; changes: unknown[] };
    return record.format === format ? record.changes.filter(isChange) : undefined;
  } catch {
    return undefined;
  }
}

function isChange(value: unknown): value is RecordedChange {
  const { id, registrationTimeUTC, enabled, after } = (value ?? {}) as Partial<Record<keyof RecordedChange, unknown>>;
  const hasIdentity = typeof id === "string" && typeof registrationTimeUTC === "number";
  return hasIdentity && typeof enabled === "boolean" && typeof after === "string" && /^-?\d{1,19}$/.test(after);
}
