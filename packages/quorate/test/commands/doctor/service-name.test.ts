import dns from "node:dns/promises";
import { EmbeddedServer } from "@quorate/testing";
import { expect, test } from "vitest";
import { DnsServer } from "../../../../../test/support/network/dns-server.ts";
import { call } from "../../support/call.ts";

test("status and doctor query each server of a dns-srv:// address, and status fails if it has none", async () => {
  const before = dns.getServers();
  await using names = await DnsServer.start();
  await using server = await EmbeddedServer.start();
  const { port } = server;
  names.services.set("zk.example.com", [`localhost:${port}`]);
  dns.setServers([names.address]);
  try {
    const named = { connectString: "dns-srv://zk.example.com" };
    const result = await call(["status", "--json"], named);
    expect(JSON.parse(result.stdout)).toMatchObject({ quorum: true, servers: [{ server: `localhost:${port}` }] });
    const examined = await call(["doctor", "--admin-port", String(port)], named);
    expect(examined).toMatchObject({ status: 0, stdout: expect.stringContaining(`localhost:${port}`) });
    const missing = await call(["status"], { connectString: "dns-srv://gone.example.com" });
    expect(missing).toMatchObject({ status: 6, stderr: expect.stringContaining("SRV records of gone.example.com") });
  } finally {
    dns.setServers(before);
  }
});
