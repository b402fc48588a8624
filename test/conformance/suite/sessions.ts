import { entry } from "../support/acls.ts";
import { saslUser, sessionTimeoutLimits } from "../support/settings.ts";
import { a, b, c, member, type Script, script } from "../support/steps.ts";

export const sessions: readonly Script[] = [
  script(
    "closing a session deletes only its ephemeral znodes",
    a.create("/e", { mode: "ephemeral" }),
    a.create("/p"),
    a.create("/p/e-", { mode: "ephemeralSequential" }),
    a.create("/p/stays"),
    b.ephemerals("/"),
    a.ephemerals("/"),
    a.close(),
    b.children("/"),
    b.children("/p"),
  ),
  script(
    "another session can delete an ephemeral znode",
    a.create("/e", { mode: "ephemeral" }),
    b.set("/e", "1"),
    b.delete("/e"),
    a.ephemerals("/"),
    b.create("/e"),
    a.close(),
    b.exists("/e"),
  ),
  script(
    "another session can replace an ephemeral znode in a multi",
    a.create("/e", { mode: "ephemeral" }),
    b.multi(member.delete("/e"), member.create("/e", { mode: "ephemeral" })),
    a.ephemerals("/"),
    b.ephemerals("/"),
    a.close(),
    b.exists("/e"),
    b.close(),
    c.exists("/e"),
  ),
  script(
    "expiry deletes the session's ephemeral znodes and notifies watchers",
    a.open({ sessionTimeoutMs: sessionTimeoutLimits.minMs }),
    a.create("/e", { mode: "ephemeral" }),
    b.exists("/e", "watched"),
    c.addWatch("/", "persistent"),
    a.away(b.sees(1), b.exists("/e"), b.children("/")),
    a.exists("/"),
    b.create("/e"),
  ),
  script(
    "pings keep an idle session alive",
    // Longer than the minimum, so that the session survives a brief stall of this process.
    a.open({ sessionTimeoutMs: 3 * sessionTimeoutLimits.minMs }),
    a.create("/e", { mode: "ephemeral" }),
    // The second session's expiry proves that enough time has passed.
    b.open({ sessionTimeoutMs: 3 * sessionTimeoutLimits.minMs }),
    b.create("/timer", { mode: "ephemeral" }),
    c.exists("/timer", "watched"),
    b.away(c.sees(1)),
    c.exists("/e"),
    a.set("/e", "alive"),
  ),
];

/** For targets that offer SASL. */
export const saslSessions: readonly Script[] = [
  script(
    "a SASL user is authenticated and passes its ACLs",
    a.open({ sasl: saslUser }),
    a.whoAmI(),
    a.create("/own", { acl: [entry("sasl", saslUser.username)] }),
    a.create("/auth", { acl: [entry("auth", "")] }),
    a.getAcl("/auth"),
    a.get("/own"),
    b.get("/own"),
    b.whoAmI(),
    a.away(),
    a.get("/own"),
    a.whoAmI(),
  ),
  script(
    "SASL authentication with a wrong password",
    a.open({ sasl: { ...saslUser, password: "open pepper" } }),
    a.exists("/"),
  ),
  // Uses a password that no user has. 3.8.0 remembers the last known user name, and would accept an unknown user with
  // that user's password.
  script(
    "SASL authentication with an unknown user",
    a.open({ sasl: { username: "nobody", password: "open pepper" } }),
    a.exists("/"),
  ),
];
