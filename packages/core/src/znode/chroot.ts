/** Converts between the application's paths and the server's paths. */
export interface Chroot {
  /** The prefix, `""` for none. */
  readonly prefix: string;
  toServer(path: string): string;
  toClient(path: string): string;
}

const none: Chroot = { prefix: "", toServer: (path) => path, toClient: (path) => path };

/** @param path a valid absolute path. `/` and `""` mean no chroot. */
export function chroot(path: string): Chroot {
  if (path === "" || path === "/") return none;
  return {
    prefix: path,
    toServer: (inner) => (inner === "/" ? path : path + inner),
    // Paths outside the chroot, such as /zookeeper/config, are not changed.
    toClient: (outer) => {
      if (outer === path) return "/";
      return outer.startsWith(`${path}/`) ? outer.slice(path.length) : outer;
    },
  };
}
