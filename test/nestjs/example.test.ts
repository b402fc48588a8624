import { connect } from "node:net";
import { text } from "node:stream/consumers";
import { EmbeddedServer } from "@quorate/testing";
import { expect, onTestFinished, test } from "vitest";
import { RunningProcess } from "../support/process/running-process.ts";
import { toolOptions } from "../support/process/tool-options.ts";

test("the CommonJS application in examples/nestjs-app compiles and passes its Jest tests", async () => {
  await using run = new RunningProcess("npm", ["test", "--", "--runInBand"], {
    cwd: "examples/nestjs-app",
    env: { NODE_OPTIONS: toolOptions },
  });
  const { status, stdout, stderr } = await run.result;
  expect({ status, output: stdout + stderr }).toEqual({
    status: 0,
    output: expect.stringMatching(/^Tests: +(\d+) passed, \1 total$/m),
  });
});

test("examples/nestjs-app finishes a request in flight and exits with code 1 after a rejected login", async () => {
  const cwd = "examples/nestjs-app";
  await using build = new RunningProcess("npm", ["run", "build"], { cwd, env: { NODE_OPTIONS: toolOptions } });
  expect(await build.result).toMatchObject({ status: 0 });
  const saslUsers = { orders: "old" };
  await using server = await EmbeddedServer.start({ saslUsers });
  // Adds a password, and holds each request until the application closes its HTTP server.
  const script = `const { QuorateModule } = require("@quorate/nestjs");
    const auth = { scheme: "sasl", username: "orders", password: "old" };
    const forRootAsync = QuorateModule.forRootAsync.bind(QuorateModule);
    QuorateModule.forRootAsync = ({ useFactory }) => forRootAsync({ useFactory: () => ({ ...useFactory(), auth }) });
    const { prototype } = require("node:http").Server;
    const { emit, close } = prototype;
    let resume;
    prototype.emit = function (...args) {
      if (args[0] !== "request") return emit.apply(this, args);
      resume = () => emit.apply(this, args);
      console.log("request held");
    };
    prototype.close = function (...args) {
      setImmediate(resume);
      return close.apply(this, args);
    };
    require("./dist/main.js");`;
  const env = { QUORATE_CONNECT: server.connectString, HOST: "127.0.0.1", PORT: "0" };
  const app = new RunningProcess(process.execPath, ["-e", script], { cwd, env });
  // This also runs after a timeout, which is how an application that never exits fails.
  onTestFinished(() => app[Symbol.asyncDispose]());
  await app.waitForOutput(/serving at \S+\n/);
  await app.waitForOutput("leading with token");
  const socket = connect(Number(/serving at \S+:(\d+)/.exec(app.stdout)?.[1]), "127.0.0.1");
  const response = text(socket).catch(String);
  socket.write("GET /health HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n");
  await app.waitForOutput("request held");

  saslUsers.orders = "new";
  server.dropConnections();

  expect(await response).toMatch(/^HTTP\/1.1 503/);
  const { status, stderr } = await app.result;
  expect(status).toBe(1);
  // A crash has the same code.
  expect(stderr).not.toContain("onApplicationShutdown");
});
