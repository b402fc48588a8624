import { FaultProxy } from "@quorate/testing";
import { SimulatedProxy } from "../simulated/simulated-proxy.ts";
import { isSimulated } from "../simulated/world.ts";

/** The interface that real and simulated fault proxies share. */
export type Proxy = Pick<FaultProxy, keyof FaultProxy>;

/** Opens a proxy for one test, in front of a server or another proxy. */
export async function openProxy(target: { readonly host: string; readonly port: number }): Promise<Proxy> {
  return isSimulated() ? new SimulatedProxy(target.host) : FaultProxy.listen({ target });
}
