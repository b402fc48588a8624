"""Sessions, threads and result reporting, shared by the scenarios of all recipes."""

import itertools
from concurrent.futures import ThreadPoolExecutor

from kazoo.client import KazooClient

clients = {}
threads = ThreadPoolExecutor(max_workers=200)


def client(servers, index):
    """Returns the session with this index. Sessions are assigned to the servers round-robin."""
    key = (servers, index)
    if key not in clients:
        hosts = servers.split(",")
        clients[key] = KazooClient(hosts=hosts[index % len(hosts)], timeout=30)
        clients[key].start(timeout=20)
    return clients[key]


def in_lanes(lanes, count, operation):
    """Runs the operation `count` times, in concurrent threads."""
    numbers = itertools.count()

    def run(lane):
        while (index := next(numbers)) < count:
            operation(index, lane)

    list(threads.map(run, range(lanes)))


def measured(elapsed, cpu, latencies):
    return {"elapsedMs": elapsed * 1e3, "cpuMs": cpu * 1e3, "latenciesUs": [latency * 1e6 for latency in latencies]}
