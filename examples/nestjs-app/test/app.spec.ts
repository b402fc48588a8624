import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { Agent, request } from "node:http";
import { connect } from "node:net";
import { join } from "node:path";
import { Mutex } from "@quorate/lock";
import { contenders, eventually, observer, server } from "./support";

let child: ChildProcess;
let exited: Promise<unknown[]>;
let output: string;
let url: string;

const count = (text: string): number => output.split(text).length - 1;

/** Opens a new connection. `fetch()` would reuse a keep-alive connection, which a closing server still serves. */
async function connectOnce(): Promise<void> {
  const socket = connect(Number(new URL(url).port), "127.0.0.1");
  await once(socket, "connect");
  socket.destroy();
}

describe("the compiled application in a child process", () => {
  beforeEach(async () => {
    const env = { ...process.env, QUORATE_CONNECT: server.connectString, HOST: "127.0.0.1", PORT: "0", NO_COLOR: "1" };
    child = spawn(process.execPath, [join(__dirname, "../dist/main.js")], { env });
    exited = once(child, "close");
    output = "";
    for (const stream of [child.stdout, child.stderr]) stream?.on("data", (text) => (output += text));
    await eventually(() => expect(output).toMatch(/serving at \S+\n/));
    await eventually(() => expect(output).toContain("leading with token"));
    url = /serving at (\S+)/.exec(output)?.[1] ?? "";
  });

  afterEach(async () => {
    child.kill("SIGTERM");
    await exited;
  });

  test("SIGTERM completes a request in flight, stops the jobs, runs the hooks and closes the session", async () => {
    const lease = await new Mutex(observer, "/locks/order-7").acquire();
    const response = fetch(`${url}/orders/7`, { method: "POST" });
    await eventually(() => expect(contenders("/locks/order-7")).toHaveLength(2));

    child.kill("SIGTERM");
    await eventually(() => expect(connectOnce()).rejects.toMatchObject({ code: "ECONNREFUSED" }));
    expect(contenders("/leaders/reports")).toEqual([]);
    await lease.release();

    expect(await (await response).text()).toBe("order 7 is confirmed");
    expect(await exited).toEqual([null, "SIGTERM"]);
    expect(output).toContain("no longer leading");
    expect(output).not.toMatch(/(WARN|ERROR) \[Quorate\]/);
    expect(server.leaks()).toMatchObject({ sessions: [observer.session.id], ephemerals: [] });
    expect(await observer.children("/")).toContainEqual(expect.stringMatching(/^shutdown-/));
  });

  test.each(["SIGTERM", "SIGINT"] as const)(
    "%s ends the process despite a busy keep-alive connection",
    async (signal) => {
      const lease = await new Mutex(observer, "/locks/order-7").acquire();
      const agent = new Agent({ keepAlive: true });
      const confirm = async (): Promise<number | undefined> => {
        const [response] = await once(request(`${url}/orders/7`, { method: "POST", agent }).end(), "response");
        await once(response.resume(), "end");
        return response.statusCode;
      };
      const status = confirm();
      await eventually(() => expect(contenders("/locks/order-7")).toHaveLength(2));

      child.kill(signal);
      await eventually(() => expect(connectOnce()).rejects.toMatchObject({ code: "ECONNREFUSED" }));
      await lease.release();

      expect(await status).toBe(201);
      await eventually(() => expect(confirm()).rejects.toMatchObject({ code: "ECONNREFUSED" }));
      expect(await exited).toEqual([null, signal]);
      expect(output).not.toMatch(/(WARN|ERROR) \[Quorate\]/);
    },
  );

  test("leadership, the schedule and the lock resume after a session expiry", async () => {
    const [{ sessionId }] = contenders("/leaders/reports");
    server.expireSession(sessionId);

    await eventually(() => expect(output).toMatch(/leading with[\s\S]*no longer leading[\s\S]*leading with/));
    const reports = count("report for");
    await eventually(() => expect(count("report for")).toBeGreaterThan(reports));
    expect((await fetch(`${url}/orders/1`, { method: "POST" })).status).toBe(201);
    expect(contenders("/leaders/reports").map((node) => node.sessionId === sessionId)).toEqual([false]);
  });

  test("Terminus responds with 503 while the server is unavailable", async () => {
    const health = async (): Promise<unknown> => {
      const response = await fetch(`${url}/health`);
      return [response.status, ((await response.json()) as { details: object }).details];
    };
    const up = [200, { zookeeper: { status: "up", state: "connected", readOnly: false } }];
    expect(await health()).toEqual(up);
    server.freeze();
    server.dropConnections();
    await eventually(async () => expect(await health()).toMatchObject([503, { zookeeper: { status: "down" } }]));
    server.thaw();
    await eventually(async () => expect(await health()).toEqual(up));
    await observer.whenConnected();
  });
});
