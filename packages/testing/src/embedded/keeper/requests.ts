import { OpCode } from "@quorate/protocol";
import { commands } from "../requests/commands.ts";
import type { VersionTraits } from "../version.ts";

/** Keeper closes the connection, without a response, on any other request. SASL is one of those. */
export function isKnownToKeeper(type: number, { unknown }: VersionTraits): boolean {
  if (type === OpCode.auth || type === OpCode.closeSession) return true;
  const command = commands.get(type);
  return command !== undefined && !unknown.has(command.name);
}

/** Only the leader expires sessions, and a follower serves reads without contacting it. */
export function reachesLeader(type: number): boolean {
  if (type === OpCode.ping || type === OpCode.sync) return true;
  return type !== OpCode.check && commands.get(type)?.isWrite === true;
}
