/** Converts between the application's paths and the server's paths. */
export interface Chroot {
  /** The prefix, `""` for none. */
  readonly prefix: string;
  /** Whether the prefix has a quote, whitespace or `#`. The client never creates such a chroot. */
  readonly isSuspect: boolean;
  toServer(path: string): string;
  toClient(path: string): string;
}

export const quote: RegExp = /["'`‘’“”]/;
/** Matches a connect string or chroot that an error must not show. */
export const mayHaveSecret: RegExp = /[@?=]/;

const none: Chroot = { prefix: "", isSuspect: false, toServer: (path) => path, toClient: (path) => path };

/** @param path a valid absolute path. `/` and `""` mean no chroot. */
export function chroot(path: string): Chroot {
  if (path === "" || path === "/") return none;
  return {
    prefix: path,
    isSuspect: quote.test(path) || /[\s#]/.test(path),
    toServer: (inner) => (inner === "/" ? path : path + inner),
    // Paths outside the chroot, such as /zookeeper/config, are not changed.
    toClient: (outer) => {
      if (outer === path) return "/";
      return outer.startsWith(`${path}/`) ? outer.slice(path.length) : outer;
    },
  };
}
