// @ts-check
import { fileURLToPath } from "node:url";
import { mavenClassPath } from "./maven.mjs";
import { isInstalled } from "./packages.mjs";

/**
 * The class path of the Netty that ZooKeeper 3.10 ships. TLS between members needs it: with Debian's older Netty, a
 * member's election listener ends at its first connection, without logging the cause.
 */
export function nettyClassPath() {
  return mavenClassPath(fileURLToPath(new URL("netty/pom.xml", import.meta.url)));
}

/** The download could outlast a test's timeout. */
export async function downloadNetty() {
  if (isInstalled("mvn")) await nettyClassPath();
}
