import type { Client } from "@quorate/core";
import type { CallOptions } from "@quorate/core/recipe";
import { MultiLock, Mutex, ReadWriteLock, Semaphore } from "@quorate/lock";
import { type AnyLease } from "../../support/any-lease.ts";

export interface AnyLock {
  run<T>(callback: (lease: AnyLease) => Promise<T> | T, options?: CallOptions): Promise<T>;
  acquire(options?: CallOptions): Promise<AnyLease>;
  tryAcquire(options?: CallOptions): Promise<AnyLease | undefined>;
}

type CreateLock = (client: Client) => AnyLock;

/** Every kind of lock on the path `/a`, with a call that keeps other clients from acquiring it. */
export const lockKinds: readonly { name: string; create: CreateLock; block: (client: Client) => Promise<AnyLease> }[] =
  [
    exclusive("a mutex", (client) => new Mutex(client, "/a")),
    exclusive("a reentrant mutex", (client) => new Mutex(client, "/a", { reentrant: true })),
    exclusive("a mutex with handOffs", (client) => new Mutex(client, "/a", { handOffs: 1_000 })),
    exclusive("a write lock", (client) => new ReadWriteLock(client, "/a").write),
    {
      name: "a read lock",
      create: (client) => new ReadWriteLock(client, "/a").read,
      block: (client) => new ReadWriteLock(client, "/a").write.acquire(),
    },
    {
      name: "a semaphore",
      create: (client) => new Semaphore(client, "/a", { limit: 3 }),
      block: (client) => new Semaphore(client, "/a", { limit: 3 }).acquire({ permits: 3 }),
    },
    {
      name: "a multi-lock",
      create: (client) => new MultiLock(client, ["/a", "/a-2"]),
      block: (client) => new Mutex(client, "/a-2").acquire(),
    },
  ];

function exclusive(name: string, create: CreateLock) {
  return { name, create, block: (client: Client) => create(client).acquire() };
}
