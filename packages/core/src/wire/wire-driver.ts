import { checkOptions, defineOptions, type OptionNames } from "../arguments/arguments.ts";
import { allCapabilities } from "../driver/capabilities.ts";
import type { Driver } from "../driver/driver.ts";
import type { TlsOptions } from "../driver/tls-options.ts";
import { InvalidArgumentError } from "../errors/client-errors.ts";
import { messageOf } from "../runtime/realm.ts";
import { defaultTransport } from "../transport/default-transport.ts";
import type { Transport } from "../transport/transport.ts";
import { Connection } from "./connection.ts";
import { sessionOpener } from "./session-opener.ts";

export interface WireDriverOptions {
  /** The source of byte streams. Default: TCP and TLS. */
  readonly transport?: Transport;
}

const driverOptions: OptionNames<WireDriverOptions> = defineOptions({ transport: true });

/** The default driver: ZooKeeper's wire protocol in TypeScript, with every client feature of ZooKeeper 3.8. */
export function wireDriver(options: WireDriverOptions = {}): Driver {
  checkOptions(options, driverOptions, { op: "wireDriver" });
  const { transport = defaultTransport() } = options;
  const open = sessionOpener({ transport, connect: (settings, events) => new Connection(settings, events) });
  return {
    name: "wire",
    capabilities: allCapabilities,
    isRealTime: transport.isRealTime,
    open(sessionOptions, events) {
      if (sessionOptions.tls !== undefined) checkTls(transport, sessionOptions.tls);
      return open(sessionOptions, events);
    },
  };
}

function checkTls(transport: Transport, options: TlsOptions): void {
  try {
    transport.checkTls?.(options);
  } catch (error) {
    const reason = messageOf(error);
    throw new InvalidArgumentError(`option tls: ${reason}`, { op: "connect", cause: error });
  }
}
