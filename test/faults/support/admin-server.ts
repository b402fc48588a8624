import { appendFile, mkdir, readdir, symlink } from "node:fs/promises";
import { join } from "node:path";
import type { ZooKeeperEnsemble } from "@quorate/testing";
import type { PortReservation } from "../../../packages/testing/src/ensemble/free-ports.ts";
import { restartAll } from "./restart-all.ts";
import { directoryOf } from "./server-view.ts";

/** The AdminServer's libraries. Debian installs them with libzookeeper-java. */
const debianJars = [
  ...["annotations", "core", "databind"].map((part) => `jackson-${part}`),
  ...["http", "io", "security", "server", "servlet", "util", "util-ajax"].map((part) => `jetty9-${part}`),
  "servlet-api",
].map((name) => [`${name}.jar`, `/usr/share/java/${name}.jar`] as const);

/** Returns `home` if it has the AdminServer's libraries. Otherwise builds a home with them in `directory`. */
export async function homeWithAdminServer(home: string, directory: string): Promise<string> {
  const names = await readdir(join(home, "lib"));
  if (names.some((name) => name.startsWith("jetty"))) return home;
  const jars = [...names.map((name) => [name, join(home, "lib", name)] as const), ...debianJars];
  await mkdir(join(directory, "lib"));
  for (const [name, target] of jars) await symlink(target, join(directory, "lib", name));
  return directory;
}

/**
 * Restarts local processes with an AdminServer each, and returns their URLs in the order of the members. The option
 * `config` cannot do that, because each member needs its own port.
 */
export async function enableAdminServer(ensemble: ZooKeeperEnsemble, ports: PortReservation): Promise<string[]> {
  const urls: string[] = [];
  for (const { id } of ensemble.members) {
    const [port] = await ports.take(1);
    const config = join(await directoryOf(ensemble, id, "dataDir"), "../conf/zoo.cfg");
    await appendFile(config, `admin.enableServer=true\nadmin.serverPort=${port}\n`);
    urls.push(`http://127.0.0.1:${port}`);
  }
  await restartAll(ensemble);
  return urls;
}
