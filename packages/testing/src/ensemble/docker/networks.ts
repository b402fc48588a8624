import {
  type ContainerRuntimeClient,
  GenericContainer,
  getReaper,
  LABEL_TESTCONTAINERS_SESSION_ID,
} from "testcontainers";
import { isOwnAddress } from "../free-ports.ts";
import { loopback } from "../member-files.ts";

/**
 * The networks between the members: a main one, and an "island" for partitioned members. Clients connect through
 * Docker's default bridge, which partitions do not affect.
 */
export class DockerNetworks {
  readonly #client: ContainerRuntimeClient;
  readonly #name: string;
  readonly #labels: Readonly<Record<string, string>>;
  readonly #islanders = new Set<string>();
  #hasIsland = false;

  private constructor(client: ContainerRuntimeClient, ensembleId: string, labels: Readonly<Record<string, string>>) {
    this.#client = client;
    // Docker publishes ports through the network whose name sorts first; that must stay `bridge`, or ports change with
    // a partition.
    this.#name = `quorate-${ensembleId}`;
    this.#labels = labels;
  }

  static async create(
    client: ContainerRuntimeClient,
    ensembleId: string,
    labels: Readonly<Record<string, string>>,
  ): Promise<DockerNetworks> {
    const { sessionId } = await getReaper(client);
    const all = { ...labels, "org.testcontainers": "true", [LABEL_TESTCONTAINERS_SESSION_ID]: sessionId };
    const networks = new DockerNetworks(client, ensembleId, all);
    await networks.#createNetwork(networks.main);
    return networks;
  }

  get main(): string {
    return this.#name;
  }

  get #island(): string {
    return `${this.#name}-island`;
  }

  /**
   * Moves exactly the `isolated` containers to the island, keeping their aliases. `containers` maps every container to
   * its alias.
   */
  async isolate(isolated: ReadonlySet<string>, containers: ReadonlyMap<string, string>): Promise<void> {
    if (isolated.size > 0 && !this.#hasIsland) {
      await this.#createNetwork(this.#island);
      this.#hasIsland = true;
    }
    // Members return first, so that Docker usually gives them their former addresses, and their connections resume.
    const ordered = [...containers].sort(([a], [b]) => Number(isolated.has(a)) - Number(isolated.has(b)));
    for (const [container, alias] of ordered) {
      const belongs = isolated.has(container);
      if (belongs === this.#islanders.has(container)) continue;
      const [from, to] = belongs ? [this.main, this.#island] : [this.#island, this.main];
      await this.#client.network.getById(from).disconnect({ Container: container, Force: true });
      await this.#client.network.getById(to).connect({ Container: container, EndpointConfig: { Aliases: [alias] } });
      if (belongs) this.#islanders.add(container);
      else this.#islanders.delete(container);
    }
  }

  async #createNetwork(name: string): Promise<void> {
    await this.#client.network.create({ Name: name, CheckDuplicate: true, Driver: "bridge", Labels: this.#labels });
  }
}

/**
 * The address on which to publish container ports. It is loopback if Docker runs on this machine, so that other
 * machines cannot reach them. It is undefined (all addresses) if Docker runs on another machine or outside this
 * process's container, because loopback would be unreachable from here.
 */
export async function publishedAt({ info }: ContainerRuntimeClient): Promise<string | undefined> {
  // Inside a container, Testcontainers reports the address of Docker's bridge. It is local only if Docker runs in the
  // same container.
  return (await isOwnAddress(info.containerRuntime.host)) ? loopback : undefined;
}

/** Docker passes the name of an absent member to the host's DNS server, and an election waits for the response. */
export const dnsOptions: string[] = ["timeout:1", "attempts:1"];

/**
 * Kernel settings that end an unacknowledged connection after 13 s, or after the sync limit if that is longer. Election
 * connections have no timeout, so one to a member's former address would block elections for 15 minutes.
 */
export function tcpSysctls(syncLimitMs: number): Record<string, string> {
  // Linux waits 200 ms, and twice as long after each retransmission.
  return { "net.ipv4.tcp_retries2": String(Math.max(5, Math.floor(Math.log2(syncLimitMs / 200 + 1)))) };
}

/** Adds the settings for which Testcontainers has no option, such as publishing ports on only one address. */
export class MemberContainer extends GenericContainer {
  readonly #address: string | undefined;

  constructor(image: string, address: string | undefined, sysctls: Readonly<Record<string, string>>) {
    super(image);
    this.#address = address;
    this.hostConfig = { ...this.hostConfig, DnsOptions: dnsOptions, Sysctls: sysctls };
  }

  protected override async beforeContainerCreated(): Promise<void> {
    if (this.#address === undefined) return;
    const bindings = Object.values(this.hostConfig.PortBindings as Record<string, { HostIp?: string }[]>);
    for (const binding of bindings.flat()) binding.HostIp = this.#address;
  }
}
