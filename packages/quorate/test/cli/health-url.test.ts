import { once } from "node:events";
import { createServer, type RequestListener } from "node:http";
import type { AddressInfo } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { refusingPort } from "../../../../test/support/network/refusing-port.ts";
import { healthCheckOf } from "../../src/cli/health-url.ts";

async function serve(listener: RequestListener, port = 0): Promise<string> {
  const http = createServer(listener);
  await once(http.listen(port, "127.0.0.1"), "listening");
  onTestFinished(() => http.close().closeAllConnections());
  return `127.0.0.1:${(http.address() as AddressInfo).port}`;
}

const check = (url: string, signal = new AbortController().signal): Promise<void> => healthCheckOf(url)(signal);

test("a health check passes on a port that fetch() blocks", async () => {
  const host = await serve((_, response) => response.end(), 10_080);
  await expect(check(`http://${host}/`)).resolves.toBeUndefined();
});

test("a health check follows redirects, and sends its credentials only to its own origin", async () => {
  const seen: unknown[] = [];
  const other = await serve(({ headers }, response) => {
    seen.push(headers.authorization);
    response.writeHead(503).end();
  });
  const host = await serve(({ url, headers }, response) => {
    seen.push(headers.authorization);
    response.writeHead(302, { location: url === "/" ? "/next" : `http://${other}/` }).end();
  });
  await expect(check(`http://a:b@${host}/`)).rejects.toThrow("status 503");
  expect(seen).toEqual(["Basic YTpi", "Basic YTpi", undefined]);
});

test("a health check fails in a loop of redirects", async () => {
  const host = await serve((_, response) => response.writeHead(302, { location: "/" }).end());
  await expect(check(`http://${host}/`)).rejects.toThrow("more than 20 redirects");
});

test("a health check passes without waiting for the body", async () => {
  const host = await serve((_, response) => response.write("never ends"));
  await expect(check(`http://${host}/`)).resolves.toBeUndefined();
});

test("a health check ends when its signal aborts", async () => {
  const timeout = new AbortController();
  const host = await serve(() => timeout.abort());
  await expect(check(`http://${host}/`, timeout.signal)).rejects.toThrow("aborted");
});

test("a health check names the code of a refused connection", async () => {
  await using closed = await refusingPort();
  const url = `http://${closed.connectString.replace("127.0.0.1", "localhost")}/`;
  await expect(check(url)).rejects.toThrow("ECONNREFUSED");
});
