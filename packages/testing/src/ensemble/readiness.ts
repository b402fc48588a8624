import { connect } from "node:net";
import { realTimers } from "@quorate/core/internal";
import {
  ConnectRequest,
  ConnectResponse,
  CreateMode,
  ErrorCode,
  FrameDecoder,
  Permission,
  Reader,
  ReplyHeader,
  Writer,
  writeRequest,
} from "@quorate/protocol";
import { EnsembleError } from "../errors.ts";
import type { ProxyTarget } from "../proxy/proxied-connection.ts";
import { type Backend, exitedError } from "./backend.ts";
import { type MemberStatus, parseSrvr, queryServer } from "./ensemble-member.ts";
import { type WaitOptions, waitFor } from "./wait.ts";

const statusTimeoutMs = 2000;
const probeTimeoutMs = 5000;

/** Queries a running member directly, so that faults injected in its proxy have no effect. */
export async function statusOf(backend: Backend, id: number): Promise<MemberStatus> {
  try {
    const target = await backend.members.get(id)?.address("client");
    const served = target && parseSrvr(await queryServer(target, "srvr", statusTimeoutMs));
    return { id, mode: served?.mode ?? "unreachable", zxid: served?.zxid };
  } catch {
    return { id, mode: "unreachable", zxid: undefined };
  }
}

/**
 * Finds the leader. If two members claim to lead, the one with the earlier epoch has not yet noticed that it was
 * deposed.
 */
export function leaderAmong(statuses: readonly MemberStatus[]): MemberStatus | undefined {
  const leaders = statuses.filter(({ mode }) => mode === "leader" || mode === "standalone");
  return leaders.sort((a, b) => ((a.zxid ?? 0n) < (b.zxid ?? 0n) ? 1 : -1))[0];
}

/**
 * Waits until these members are all serving, exactly one is the leader, and a write has succeeded through each.
 *
 * @throws EnsembleError as soon as a member has exited; TimeoutError; AbortedError
 */
export async function waitUntilReady(backend: Backend, ids: readonly number[], options: WaitOptions): Promise<void> {
  let last = "";
  const check = async (): Promise<true | undefined> => {
    const statuses = await Promise.all(ids.map((id) => statusOf(backend, id)));
    last = statuses.map(({ id, mode }) => `${id} ${mode}`).join(", ");
    const silent = statuses.filter(({ mode }) => mode === "unreachable");
    await Promise.all(silent.map(({ id }) => failIfExited(backend, id)));
    const leaders = statuses.filter(({ mode }) => mode === "leader" || mode === "standalone");
    if (silent.length > 0 || leaders.length !== 1 || statuses.some(({ mode }) => mode === "read-only"))
      return undefined;
    const problems = await Promise.all(ids.map((id) => problemWithWriting(backend, id)));
    const problem = problems.find((found) => found !== undefined);
    if (problem !== undefined) last += `; ${problem}`;
    return problem === undefined ? true : undefined;
  };
  await waitFor(check, () => `the ensemble is not ready (${last})`, options);
}

async function problemWithWriting(backend: Backend, id: number): Promise<string | undefined> {
  try {
    const target = await backend.members.get(id)?.address("client");
    if (target !== undefined) await probeWrite(target, probeTimeoutMs);
    return undefined;
  } catch (error) {
    return error instanceof Error ? error.message : String(error);
  }
}

async function failIfExited(backend: Backend, id: number): Promise<void> {
  const member = backend.members.get(id);
  if (member === undefined || (await member.isAlive())) return;
  throw exitedError(id, await member.logs());
}

const createXid = 1;
const closeXid = 2;

/**
 * Errors that still count as success. A server that requires credentials has already committed the session, which is a
 * write. A server with local sessions has written nothing, but it rejects ephemeral znodes, so this is the best
 * available evidence.
 */
const acceptedErrors: readonly number[] = [
  ErrorCode.EPHEMERAL_ON_LOCAL_SESSION,
  ErrorCode.NO_AUTH,
  ErrorCode.AUTH_FAILED,
  ErrorCode.SESSION_CLOSED_REQUIRE_SASL_AUTH,
];

/**
 * Commits one write through this server: opens a session, creates an ephemeral znode, and closes the session, which
 * deletes the znode. It uses only the protocol package, so that a bug in the client under test cannot affect the probe.
 *
 * @throws EnsembleError if that does not succeed within `timeoutMs`
 */
function probeWrite(target: ProxyTarget, timeoutMs: number): Promise<void> {
  return new Promise((resolve, reject) => {
    const socket = connect(target);
    const decoder = new FrameDecoder();
    let sawConnectResponse = false;
    let isCreated = false;
    const finish = (problem: string | undefined): void => {
      realTimers.clearTimeout(timer);
      socket.destroy();
      if (problem === undefined) resolve();
      else reject(new EnsembleError(`write probe: ${problem}`));
    };
    const timer = realTimers.setTimeout(() => finish(`no response within ${timeoutMs} ms`), timeoutMs);
    const onFrame = (frame: Buffer): void => {
      const reader = new Reader(frame);
      if (!sawConnectResponse) {
        sawConnectResponse = true;
        if (ConnectResponse.read(reader).timeOut <= 0) finish("no session");
        return;
      }
      const { xid, err } = ReplyHeader.read(reader);
      if (xid === closeXid) finish(undefined);
      else if (err === 0) isCreated = true;
      else finish(acceptedErrors.includes(err) ? undefined : `error ${err}`);
    };
    socket.on("connect", () => socket.write(probeRequests()));
    socket.on("data", (chunk) => {
      try {
        decoder.push(chunk, onFrame);
      } catch (error) {
        finish(error instanceof Error ? error.message : String(error));
      }
    });
    socket.on("error", (error) => finish(error.message));
    socket.on("close", () => finish(isCreated ? undefined : "connection closed"));
  });
}

/** All requests are pipelined in one write, because the server responds in order. */
function probeRequests(): Uint8Array {
  const writer = new Writer();
  const acl = [{ perms: Permission.all, id: { scheme: "world", id: "anyone" } }];
  writer.frame(() =>
    ConnectRequest.write(writer, {
      protocolVersion: 0,
      lastZxidSeen: 0n,
      timeOut: 10_000,
      sessionId: 0n,
      passwd: new Uint8Array(16),
      readOnly: false,
    }),
  );
  const flags = CreateMode.ephemeralSequential;
  writeRequest(writer, createXid, { op: "create", path: "/quorate-probe-", data: null, acl, flags });
  writeRequest(writer, closeXid, { op: "closeSession" });
  return writer.take();
}
