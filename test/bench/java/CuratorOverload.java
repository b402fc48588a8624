import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.framework.recipes.locks.InterProcessSemaphoreV2;

/** InterProcessMutex and InterProcessSemaphoreV2, with a thread for each call: the scenarios of ../recipes/quorate-overload.ts. */
final class CuratorOverload {
    private static final int NO_TIMEOUT = -1;

    private final List<Lock> locks = new ArrayList<>();
    private final AtomicInteger holds = new AtomicInteger();
    private final int workMs;
    private final int rampMs;
    private final int endMs;
    private final long start;
    private final CuratorHost.Usage before = CuratorHost.Usage.current();

    CuratorOverload(String servers, String path, int clients, int limit, int workMs, int rampMs, int endMs) {
        for (int index = 0; index < clients; index++) locks.add(lock(CuratorHost.client(servers, index), path, limit));
        this.workMs = workMs;
        this.rampMs = rampMs;
        this.endMs = endMs;
        start = System.nanoTime();
    }

    String closedLoop(int lanes) throws Exception {
        CuratorHost.inLanes(lanes, lanes, (index, lane) -> {
            while (elapsedMs() < endMs) call(index, NO_TIMEOUT);
        });
        return rate();
    }

    String openLoop(long intervalUs, int timeoutMs) throws Exception {
        List<Future<?>> calls = new ArrayList<>();
        while (elapsedMs() < endMs) {
            int index = calls.size();
            calls.add(CuratorHost.THREADS.submit(() -> {
                call(index, timeoutMs);
                return null;
            }));
            TimeUnit.NANOSECONDS.sleep(start + calls.size() * intervalUs * 1000 - System.nanoTime());
        }
        for (Future<?> call : calls) call.get();
        return rate();
    }

    private void call(int index, int timeoutMs) throws Exception {
        try (AutoCloseable lease = locks.get(index % locks.size()).acquire(timeoutMs)) {
            if (lease == null || elapsedMs() >= endMs) return;
            if (elapsedMs() >= rampMs) holds.incrementAndGet();
            Thread.sleep(workMs);
        }
    }

    private double elapsedMs() {
        return (System.nanoTime() - start) / 1e6;
    }

    private String rate() {
        double jitShare = CuratorHost.Usage.current().minus(before).jitMs() / elapsedMs();
        return "{\"holdsPerSecond\":" + holds.get() * 1000.0 / (endMs - rampMs) + ",\"jitShare\":" + jitShare + "}";
    }

    private interface Lock {
        /** Returns null after a timeout. */
        AutoCloseable acquire(int timeoutMs) throws Exception;
    }

    private static Lock lock(CuratorFramework client, String path, int limit) {
        if (limit > 0) {
            InterProcessSemaphoreV2 semaphore = new InterProcessSemaphoreV2(client, path, limit);
            return timeoutMs -> timeoutMs == NO_TIMEOUT ? semaphore.acquire() : semaphore.acquire(timeoutMs, TimeUnit.MILLISECONDS);
        }
        InterProcessMutex mutex = new InterProcessMutex(client, path);
        return timeoutMs -> {
            if (timeoutMs == NO_TIMEOUT) mutex.acquire();
            else if (!mutex.acquire(timeoutMs, TimeUnit.MILLISECONDS)) return null;
            return mutex::release;
        };
    }
}
