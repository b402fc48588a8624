import type { ContainerRuntimeClient } from "testcontainers";
import { EnsembleError } from "../../errors.ts";
import type { ProxyTarget } from "../../proxy/proxied-connection.ts";
import type { BackendMember, ClientPort } from "../backend.ts";
import { waitFor } from "../wait.ts";

type Container = ReturnType<ContainerRuntimeClient["container"]["getById"]>;

const stopTimeoutS = 10;
const pauseTimeoutMs = 30_000;
const logLines = 40;

/** A member in a container. It uses Docker's API directly, because Testcontainers cannot inject most faults. */
export class DockerMember implements BackendMember {
  readonly #id: number;
  readonly #container: Container;
  readonly #host: string;
  readonly #ports: Readonly<Record<ClientPort, number>>;
  #addresses = new Map<ClientPort, ProxyTarget>();

  constructor(id: number, container: Container, host: string, ports: Readonly<Record<ClientPort, number>>) {
    this.#id = id;
    this.#container = container;
    // Docker may map a port differently for IPv4 and IPv6, and `localhost` is either.
    this.#host = host === "localhost" ? "127.0.0.1" : host;
    this.#ports = ports;
  }

  async address(port: ClientPort): Promise<ProxyTarget> {
    const known = this.#addresses.get(port);
    if (known !== undefined) return known;
    const { NetworkSettings } = await this.#container.inspect();
    const bindings = NetworkSettings.Ports[`${this.#ports[port]}/tcp`] ?? [];
    const binding = bindings.find(({ HostIp }) => !HostIp.includes(":")) ?? bindings[0];
    if (binding === undefined) throw new EnsembleError(`member ${this.#id} has no open port`, { memberId: this.#id });
    const address = { host: this.#host, port: Number(binding.HostPort) };
    this.#addresses.set(port, address);
    return address;
  }

  /** Docker gives a container new ports at each start. */
  forgetAddresses(): void {
    this.#addresses = new Map();
  }

  async isAlive(): Promise<boolean> {
    return (await this.#container.inspect()).State.Running;
  }

  async start(): Promise<void> {
    this.forgetAddresses();
    await this.#container.start().catch(ignoreNotModified);
  }

  async stop(): Promise<void> {
    this.forgetAddresses();
    await this.#container.stop({ t: stopTimeoutS }).catch(ignoreNotModified);
  }

  async kill(): Promise<void> {
    this.forgetAddresses();
    await this.#container.kill({ signal: "SIGKILL" });
    await this.#container.wait({ condition: "not-running" });
  }

  /**
   * Pauses the container. On a busy machine with cgroup v1, the kernel may not freeze all threads before runc times
   * out. runc then resumes the container and fails, so this method retries.
   */
  async pause(): Promise<void> {
    let lastError: unknown;
    const tryToPause = async (): Promise<true | undefined> => {
      try {
        await this.#container.pause();
        return true;
      } catch (error) {
        if (!String(error).includes("unable to freeze")) throw error;
        lastError = error;
        return undefined;
      }
    };
    await waitFor(tryToPause, () => `${String(lastError)}, despite retries,`, { timeoutMs: pauseTimeoutMs });
  }

  async resume(): Promise<void> {
    await this.#container.unpause();
  }

  logs(): Promise<string> {
    return logsOf(this.#container);
  }
}

/** Docker responds with 304 if an overlapping call has already started or stopped the container. */
function ignoreNotModified(error: Error & { readonly statusCode?: number }): void {
  if (error.statusCode !== 304) throw error;
}

/** The last lines of the container's output. */
export async function logsOf(container: Container): Promise<string> {
  const output = await container.logs({ stdout: true, stderr: true, follow: false, tail: logLines });
  return withoutFrameHeaders(output);
}

/** Docker multiplexes stdout and stderr. Each chunk has an 8-byte header that ends with its length. */
function withoutFrameHeaders(output: Buffer): string {
  const pieces: Buffer[] = [];
  for (let at = 0; at + 8 <= output.length; ) {
    const end = at + 8 + output.readUInt32BE(at + 4);
    pieces.push(output.subarray(at + 8, end));
    at = end;
  }
  return Buffer.concat(pieces).toString("utf8");
}
