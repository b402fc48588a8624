import { type Client, openAcl, QuorateError } from "@quorate/core";
import { catchNoAuth } from "@quorate/core/internal";
import { safeLine } from "../../cli/safe-text.ts";
import { formatDuration, wallClockMs } from "../../cli/time.ts";
import { maxSkewMs } from "./check-clocks.ts";
import { type Finding, ok, problem, warning } from "./findings.ts";

const samples = 20;
const slowReadMs = 20;
const slowWriteMs = 100;

/** Checks the session timeout, identities, request latency and the leader's clock. */
export async function checkSession(
  client: Client,
  requestedTimeoutMs: number,
  signal: AbortSignal,
): Promise<Finding[]> {
  return [
    sessionTimeout(client, requestedTimeoutMs),
    await identity(client, signal),
    // A denied read takes a round trip too.
    await latency("reads", slowReadMs, () => catchNoAuth(client.exists("/", { signal }))),
    ...(await checkWrites(client, signal)),
  ];
}

function sessionTimeout({ session, readOnly }: Client, requestedTimeoutMs: number): Finding {
  const { negotiatedTimeoutMs } = session;
  const text = `timeout ${formatDuration(negotiatedTimeoutMs)}${readOnly ? ", read-only" : ""}`;
  if (negotiatedTimeoutMs === requestedTimeoutMs) return ok("session", text);
  const advice = "servers allow 2 to 20 ticks by default; check tickTime, minSessionTimeout and maxSessionTimeout";
  return warning("session", `${text}, requested ${formatDuration(requestedTimeoutMs)}`, advice);
}

async function identity(client: Client, signal: AbortSignal): Promise<Finding> {
  try {
    const known = await client.whoAmI({ signal });
    return ok("identity", known.map(({ authScheme, user }) => `${authScheme}:${safeLine(user)}`).join(", ") || "none");
  } catch (error) {
    if (QuorateError.isQuorateError(error) && error.code === "UNSUPPORTED")
      return ok("identity", "not reported by this server version");
    throw error;
  }
}

async function latency(what: string, slowMs: number, request: () => Promise<unknown>): Promise<Finding> {
  const timesMs: number[] = [];
  for (let sample = 0; sample < samples; sample++) {
    const startedAt = performance.now();
    await request();
    timesMs.push(performance.now() - startedAt);
  }
  timesMs.sort((a, b) => a - b);
  const [median = 0, worst = 0] = [timesMs[Math.floor(samples / 2)], timesMs.at(-1)];
  const text = `median ${median.toFixed(1)} ms, worst ${worst.toFixed(1)} ms of ${samples}`;
  return median <= slowMs
    ? ok(what, text)
    : warning(
        what,
        text,
        `the median is above ${slowMs} ms; check the network and, for writes, the transaction log's disk`,
      );
}

/** Measures write latency on an ephemeral znode, whose creation time also reveals the leader's clock. */
async function checkWrites(client: Client, signal: AbortSignal): Promise<Finding[]> {
  try {
    const before = wallClockMs();
    const probe = { mode: "ephemeral-sequential", acl: openAcl, signal } as const;
    const { path, stat } = await client.create("/quorate-doctor-", null, probe);
    const after = wallClockMs();
    try {
      return [
        await latency("writes", slowWriteMs, () => client.set(path, "", { signal })),
        skew(Number(stat.ctime), before, after),
      ];
    } finally {
      await client.delete(path);
    }
  } catch (error) {
    if (!QuorateError.isQuorateError(error)) throw error;
    if (error.code === "NO_AUTH")
      return [
        warning(
          "writes",
          "no write permission at the root; skipped the latency and clock checks",
          "use an identity with write permission, or a chroot",
        ),
      ];
    if (error.code === "NO_NODE")
      return [problem("writes", "the chroot does not exist", "create it, or correct --connect")];
    if (error.code === "NOT_READ_ONLY")
      return [problem("writes", "the server is partitioned and read-only", "check the other servers")];
    throw error;
  }
}

function skew(leaderMs: number, before: number, after: number): Finding {
  const skewMs = leaderMs < before ? before - leaderMs : leaderMs > after ? leaderMs - after : 0;
  const side = leaderMs < before ? "behind" : "ahead";
  if (skewMs <= maxSkewMs)
    return ok("clock", `the leader's clock ${skewMs === 0 ? "matches the local clock" : `is ${skewMs} ms ${side}`}`);
  return warning(
    "clock",
    `the leader's clock is ${formatDuration(skewMs)} ${side}`,
    "set up NTP: leases do not depend on clocks, but logs and TLS do",
  );
}
