import type { Client } from "@quorate/core";

/** Sets hard limits on a subtree, as `setquota -N -B` does. The servers need `enforceQuota`. */
export async function setHardQuota(client: Client, path: string, { count = -1, bytes = -1 }): Promise<void> {
  const limits = `count=-1,bytes=-1=;byteHardLimit=${bytes};countHardLimit=${count}`;
  await client.create(`/zookeeper/quota${path}/zookeeper_limits`, limits, { parents: true });
  await client.create(`/zookeeper/quota${path}/zookeeper_stats`, "count=0,bytes=0");
}
