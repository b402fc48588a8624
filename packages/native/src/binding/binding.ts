/**
 * The native class that the npm package `zookeeper` wraps. The driver uses it directly, because the package's wrapper
 * classes log every argument.
 */
export interface Binding {
  new (): Handle;
}

/**
 * The return value of every request: 0, or an error code. After an error code, the binding never calls the callback.
 */
type ReturnCode = number;
type Done<Rest extends readonly unknown[] = readonly []> = (code: number, text: string, ...rest: Rest) => void;

/** One instance of the C client. The driver uses each for a single connection, and must not touch it after `close`. */
export interface Handle {
  /** 3 if connected. Any other value means connecting or closed. */
  readonly state: number;
  /** The binding calls this from within the C client, so it must not throw. */
  emit: (event: string, handle: unknown, detail: unknown) => void;
  init(config: InitConfig): unknown;
  close(): void;
  a_create(path: string, data: Uint8Array, flags: number, done: Done<[path: string]>): ReturnCode;
  a_create_ttl(path: string, data: Uint8Array, flags: number, ttl: number, done: Done<[path: string]>): ReturnCode;
  a_delete_(path: string, version: number, done: Done): ReturnCode;
  a_exists(path: string, watch: boolean, done: Done): ReturnCode;
  a_get(path: string, watch: boolean, done: Done): ReturnCode;
  a_set(path: string, data: Uint8Array, version: number, done: Done): ReturnCode;
  a_get_children(path: string, watch: boolean, done: Done): ReturnCode;
  a_get_children2(path: string, watch: boolean, done: Done): ReturnCode;
  a_set_acl(path: string, version: number, acl: readonly BindingAcl[], done: Done): ReturnCode;
  a_sync(path: string, done: Done): ReturnCode;
  a_reconfig(
    joining: string | null,
    leaving: string | null,
    members: string | null,
    version: number,
    done: Done,
  ): ReturnCode;
}

export interface BindingAcl {
  readonly perm: number;
  readonly scheme: string;
  readonly auth: string;
}

export interface InitConfig {
  /** `address:port` */
  readonly connect: string;
  /** Session timeout, milliseconds. */
  readonly timeout: number;
  readonly debug_level: number;
  readonly host_order_deterministic: boolean;
  readonly response_counter_limit: number;
  /** Hexadecimal. */
  readonly client_id: string;
  /** Hexadecimal, upper case. */
  readonly client_password: string;
}
