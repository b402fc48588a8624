import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { createServer, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type Client, connect } from "@quorate/core";
import { EmbeddedServer, type Leaks } from "@quorate/testing";
import { eventually } from "../../support/eventually.ts";
import { type Certificates, makeCertificates } from "../../support/security/certificates.ts";

const answerMs = 5;

/** Provides the servers, services and files that a code block refers to. */
export class Stage implements AsyncDisposable {
  readonly server: EmbeddedServer;
  readonly client: Client;
  /** Replaces `/var/lib/orders` and `/etc/ssl`. */
  readonly directory: string;
  readonly certificates: Certificates | undefined;
  /** The number of requests that the block's service has received. */
  requests = 0;
  /** While true, that service sends no response to new requests: their callers stay in the middle of their work. */
  isStalled = false;
  /** The status of that service's responses. */
  status = 200;
  readonly #web: Server;

  private constructor(
    server: EmbeddedServer,
    client: Client,
    directory: string,
    certificates: Certificates | undefined,
    web: Server,
  ) {
    this.server = server;
    this.client = client;
    this.directory = directory;
    this.certificates = certificates;
    this.#web = web;
    web.on("request", (_request, response) => {
      this.requests += 1;
      if (this.isStalled) return;
      response.statusCode = this.status;
      setTimeout(() => response.setHeader("content-type", "application/json").end('{"from":"the stand-in"}'), answerMs);
    });
  }

  static async open({ tls = false }: { readonly tls?: boolean } = {}): Promise<Stage> {
    const directory = await mkdtemp(join(tmpdir(), "quorate-docs-"));
    const certificates = tls ? await makeCertificates() : undefined;
    if (certificates !== undefined) await writeCertificates(directory, certificates);
    const server = await EmbeddedServer.start(
      certificates === undefined
        ? {}
        : { tls: { ...certificates.server, ca: certificates.ca, requestCert: true, rejectUnauthorized: false } },
    );
    const client = await connect(
      server.connectString,
      certificates === undefined ? {} : { tls: { ca: certificates.ca, ...certificates.client } },
    );
    const web = createServer();
    await new Promise<void>((resolve) => web.listen(0, "127.0.0.1", resolve));
    return new Stage(server, client, directory, certificates, web);
  }

  get webPort(): number {
    return (this.#web.address() as AddressInfo).port;
  }

  /** Expires every session except the stage's own, and waits for as many new ones. */
  async expireSessions(): Promise<void> {
    const others = (): bigint[] => this.server.leaks().sessions.filter((id) => id !== this.client.session.id);
    const expired = others();
    if (expired.length === 0) throw new Error("the sample has no session to expire");
    for (const id of expired) this.server.expireSession(id);
    await eventually(() => others().length >= expired.length);
  }

  /** Waits until other sessions than the stage's own have `count` ephemeral znodes below `path`. */
  async hasEphemerals(path: string, count = 1): Promise<void> {
    await eventually(() => this.#below(path, this.server.leaks().ephemerals) >= count);
  }

  /** Waits until another session than the stage's own has a watch. */
  async isWatched(): Promise<void> {
    await eventually(() => this.#below("/", this.server.leaks().watches) > 0);
  }

  #below(directory: string, entries: Leaks["ephemerals"]): number {
    return entries.filter(({ path, sessionId }) => path.startsWith(directory) && sessionId !== this.client.session.id)
      .length;
  }

  /**
   * Replaces the addresses and directories in the code with those of this stage. A host with two ports is an ensemble
   * member, and is left unchanged.
   */
  adapted(code: string): string {
    return code
      .replace(/\bzk\d(\.example\.org)?:\d+(?![\d:])(,zk\d(\.example\.org)?:\d+)*/g, this.server.connectString)
      .replace(/\b(https:\/\/example\.org|http:\/\/127\.0\.0\.1:8080)\b/g, `http://127.0.0.1:${this.webPort}`)
      .replace(/(\/var\/lib\/orders|\/etc\/ssl)\//g, `${this.directory}/`);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.client.close();
    await this.server.close();
    this.#web.closeAllConnections();
    this.#web.close();
    await rm(this.directory, { recursive: true, force: true });
  }
}

async function writeCertificates(directory: string, { ca, client }: Certificates): Promise<void> {
  const files = { "zookeeper-ca.pem": ca, "service.pem": client.cert, "service.key": client.key };
  for (const [name, text] of Object.entries(files)) await writeFile(join(directory, name), text);
}
