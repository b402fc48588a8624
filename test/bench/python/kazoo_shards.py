"""SetPartitioner: the measurement of ../recipes/quorate-shards.ts."""

import threading
import time

from kazoo_clients import client

groups = {}


class Member:
    def __init__(self, servers, index, path, count):
        self.is_leaving = False
        # The same debounce time as Quorate's. The default of 30 s would dominate the result.
        self.partitioner = client(servers, index).SetPartitioner(
            path, set=tuple(range(count)), identifier=f"{index:04}", time_boundary=0.1
        )
        self.thread = threading.Thread(target=self.run, daemon=True)
        self.thread.start()

    def run(self):
        while not self.is_leaving and not self.partitioner.failed:
            if self.partitioner.release:
                self.partitioner.release_set()
            elif self.partitioner.allocating:
                self.partitioner.wait_for_acquire(0.05)
            else:
                time.sleep(0.005)
        self.partitioner.finish()

    @property
    def size(self):
        return len(list(self.partitioner)) if self.partitioner.acquired else 0


def share(servers, path, members, count):
    for index in range(members):
        client(servers, index)
    group = groups.setdefault(path, [])
    start = time.perf_counter()
    leaving = group[members:]
    del group[members:]
    for member in leaving:
        member.is_leaving = True
    while len(group) < members:
        group.append(Member(servers, len(group), path, count))
    while members > 0:
        sizes = [member.size for member in group]
        if sum(sizes) == count and max(sizes) - min(sizes) <= 1:
            break
        if time.perf_counter() - start > 120:
            raise RuntimeError(f"{sum(sizes)} of {count} shards after two minutes")
        time.sleep(0.005)
    elapsed = time.perf_counter() - start
    for member in leaving:
        member.thread.join()
    return {"elapsedMs": elapsed * 1e3}
