"""Counter, LockingQueue and Queue: the scenarios of ../recipes/quorate-sync.ts."""

import threading
import time

from kazoo.retry import RetryFailedError
from kazoo_clients import client, in_lanes, measured

counters = threading.local()


def counter(servers, index, path):
    """One counter per thread, because each stores its last result."""
    own = counters.__dict__.setdefault("own", {})
    key = (servers, index, path)
    if key not in own:
        own[key] = client(servers, index).Counter(path)
    return own[key]


def newest(servers, path):
    """Syncs first, because this client's server may lag."""
    client(servers, 0).sync(path)
    return counter(servers, 0, path).value


def increments(servers, base, sessions, callers, count):
    path = f"{base}/count"
    for index in range(sessions):
        client(servers, index)
    latencies = [0.0] * count

    def increment(index, lane):
        number = counter(servers, lane % sessions, path)
        start = time.perf_counter()
        while True:
            try:
                number += 1
                break
            except RetryFailedError:
                pass
        latencies[index] = time.perf_counter() - start

    before = newest(servers, path)
    cpu, start = time.process_time(), time.perf_counter()
    in_lanes(callers, count, increment)
    result = measured(time.perf_counter() - start, time.process_time() - cpu, latencies)
    added = newest(servers, path) - before
    if added != count:
        raise RuntimeError(f"{added} added in {count} increments")
    return result


def queued(servers, base, producers, consumers, lanes, count, is_leased):
    path = f"{base}/queue" if is_leased else f"{base}/simple"
    sessions = [client(servers, index) for index in range(producers + consumers)]
    queues = [session.LockingQueue(path) if is_leased else session.Queue(path) for session in sessions]
    starts, latencies = [0.0] * count, [0.0] * count
    arrivals = [threading.Event() for _ in range(count)]
    is_over = threading.Event()

    def consume(own):
        while not is_over.is_set():
            # A consumer that loses a race waits for the next change, which may never come.
            item = own.get(0.05) if is_leased else own.get()
            if item is not None:
                index = int(item)
                latencies[index] = time.perf_counter() - starts[index]
                arrivals[index].set()
                if is_leased:
                    own.consume()
            elif not is_leased:
                time.sleep(0.001)

    consuming = [threading.Thread(target=consume, args=(own,), daemon=True) for own in queues[producers:]]
    for thread in consuming:
        thread.start()

    def put(index, lane):
        starts[index] = time.perf_counter()
        queues[lane % producers].put(str(index).encode())
        arrivals[index].wait()

    time.sleep(0.1)
    cpu, start = time.process_time(), time.perf_counter()
    in_lanes(lanes, count, put)
    result = measured(time.perf_counter() - start, time.process_time() - cpu, latencies)
    is_over.set()
    for thread in consuming:
        thread.join()
    return result
