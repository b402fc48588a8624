import { execFile } from "node:child_process";
import { randomUUID } from "node:crypto";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import type { EnsembleOptions } from "@quorate/testing";
import { PortReservation } from "../../../packages/testing/src/ensemble/free-ports.ts";
import { eventually } from "../eventually.ts";
import { RunningProcess } from "../process/running-process.ts";

const realm = "QUORATE.TEST";

/** A Kerberos realm with a real KDC on loopback. It uses neither the machine's configuration nor DNS. */
export class KerberosRealm implements AsyncDisposable {
  readonly #directory: string;
  #kdc: RunningProcess | undefined;

  private constructor(directory: string) {
    this.#directory = directory;
  }

  /** Each user, and `zookeeper/localhost`, gets a keytab. The values are options of kadmin's `addprinc`. */
  static async start(users: Readonly<Record<string, string>>): Promise<KerberosRealm> {
    const started = new KerberosRealm(await mkdtemp(join(tmpdir(), "quorate-realm-")));
    try {
      await started.#start({ "zookeeper/localhost": "", ...users });
      return started;
    } catch (error) {
      await started[Symbol.asyncDispose]();
      throw error;
    }
  }

  /** The options of an ensemble that accepts only clients of this realm. */
  get ensembleOptions(): EnsembleOptions {
    const login = `useKeyTab=true keyTab="${this.#keytabOf("zookeeper/localhost")}" storeKey=true useTicketCache=false principal="zookeeper/localhost@${realm}"`;
    return {
      provider: "process",
      files: { "jaas.conf": `Server { com.sun.security.auth.module.Krb5LoginModule required ${login}; };\n` },
      systemProperties: {
        "java.security.krb5.conf": this.#file("krb5.conf"),
        "java.security.auth.login.config": "${confDir}/jaas.conf",
        "zookeeper.authProvider.sasl": "org.apache.zookeeper.server.auth.SASLAuthenticationProvider",
        "zookeeper.sessionRequireClientSASLAuth": true,
      },
    };
  }

  /** The environment of a client with an empty ticket cache, and with the keytab of a user or another KDC if given. */
  async environment({ keytab = "none", kdcPort }: { keytab?: string; kdcPort?: number } = {}): Promise<Environment> {
    const config = this.#file(`krb5${kdcPort ?? ""}.conf`);
    if (kdcPort !== undefined) await writeFile(config, clientConfig(kdcPort));
    return {
      KRB5_CONFIG: config,
      KRB5_CLIENT_KTNAME: this.#keytabOf(keytab),
      KRB5CCNAME: `FILE:${this.#file(randomUUID())}`,
    };
  }

  async kinit(user: string, environment: Environment, lifetime = "1h"): Promise<void> {
    await this.#run("kinit", ["-l", lifetime, "-k", "-t", this.#keytabOf(user), user], environment);
  }

  /** Makes the cached ticket due for its refresh from the keytab, which MIT Kerberos schedules at half of its life. */
  async makeRefreshDue({ KRB5CCNAME = "" }: Environment): Promise<void> {
    const file = KRB5CCNAME.replace("FILE:", "");
    const cache = await readFile(file, "latin1");
    const now = Math.floor(Date.now() / 1000);
    await writeFile(file, cache.replace(/(?<=refresh_time.*?)\d{10}/s, String(now - 1)), "latin1");
  }

  /** Resolves when the cache has no valid ticket. */
  async ticketExpiry(environment: Environment): Promise<void> {
    const isExpired = (): Promise<boolean> =>
      this.#run("klist", ["-s"], environment).then(
        () => false,
        () => true,
      );
    await eventually(isExpired, { intervalMs: 250 });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#kdc?.[Symbol.asyncDispose]();
    await rm(this.#directory, { recursive: true, force: true });
  }

  async #start(principals: Readonly<Record<string, string>>): Promise<void> {
    await using reservation = new PortReservation();
    const [port = 0] = await reservation.take(1);
    const address = `127.0.0.1:${port}`;
    const log = this.#file("kdc.log");
    await writeFile(this.#file("krb5.conf"), clientConfig(port));
    await writeFile(
      this.#file("kdc.conf"),
      `[kdcdefaults]
kdc_listen = ${address}
kdc_tcp_listen = ${address}
[realms]
${realm} = {
  database_name = ${this.#file("database")}
  key_stash_file = ${this.#file("stash")}
}
[logging]
default = FILE:${log}
`,
    );
    await this.#run("kdb5_util", ["create", "-s", "-P", randomUUID()]);
    for (const [name, options] of Object.entries(principals)) {
      await this.#run("kadmin.local", ["-q", `addprinc -randkey ${options} ${name}`]);
      await this.#run("kadmin.local", ["-q", `ktadd -k ${this.#keytabOf(name)} ${name}`]);
    }
    this.#kdc = new RunningProcess("krb5kdc", ["-n"], { env: this.#adminEnvironment });
    await eventually(async () => (await readFile(log, "utf8")).includes("commencing operation"));
  }

  get #adminEnvironment(): Environment {
    return {
      PATH: `${process.env["PATH"]}:/usr/sbin`,
      KRB5_CONFIG: this.#file("krb5.conf"),
      KRB5_KDC_PROFILE: this.#file("kdc.conf"),
    };
  }

  #run(program: string, args: readonly string[], environment: Environment = {}): Promise<unknown> {
    return promisify(execFile)(program, args, { env: { ...this.#adminEnvironment, ...environment } });
  }

  #keytabOf(principal: string): string {
    return this.#file(`${principal.replace("/", "-")}.keytab`);
  }

  #file(name: string): string {
    return join(this.#directory, name);
  }
}

export type Environment = Readonly<Record<string, string>>;

function clientConfig(kdcPort: number): string {
  return `[libdefaults]
default_realm = ${realm}
dns_lookup_kdc = false
dns_lookup_realm = false
dns_uri_lookup = false
dns_canonicalize_hostname = false
rdns = false
qualify_shortname = ""
udp_preference_limit = 1
[realms]
${realm} = {
  kdc = 127.0.0.1:${kdcPort}
}
`;
}
