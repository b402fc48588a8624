import com.sun.management.OperatingSystemMXBean;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.lang.management.ManagementFactory;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.leader.LeaderLatch;
import org.apache.curator.framework.recipes.leader.LeaderLatchListener;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.framework.recipes.locks.InterProcessSemaphoreV2;
import org.apache.curator.retry.ExponentialBackoffRetry;

/** Runs the requested scenarios with Curator's recipes: see ../recipes/host.ts for the protocol, ../recipes/quorate-host.ts for the scenarios. */
public final class CuratorHost {
    static final OperatingSystemMXBean SYSTEM =
        (OperatingSystemMXBean) ManagementFactory.getOperatingSystemMXBean();
    private static final Map<String, CuratorFramework> CLIENTS = new ConcurrentHashMap<>();
    private static final Map<String, InterProcessMutex> MUTEXES = new ConcurrentHashMap<>();
    static final ExecutorService THREADS = Executors.newCachedThreadPool();

    public static void main(String[] arguments) throws Exception {
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
        for (String line = input.readLine(); line != null; line = input.readLine()) {
            String[] words = line.split(" ");
            try {
                System.out.println(run(words));
            } catch (Throwable failure) {
                failure.printStackTrace();
                System.out.println("{\"error\":\"" + failure.toString().replaceAll("[\"\\\\\n]", " ") + "\"}");
            }
        }
        CLIENTS.values().forEach(CuratorFramework::close);
        System.exit(0);
    }

    private static String run(String[] words) throws Exception {
        String servers = words[1];
        String base = words[2];
        int[] numbers = Arrays.stream(words, 3, words.length).mapToInt(Integer::parseInt).toArray();
        return switch (words[0]) {
            case "cycles" -> cycles(servers, base, numbers[0], numbers[1], numbers[2], numbers[3]);
            case "backlog" -> backlog(servers, base, numbers[0], numbers[1], numbers[2] == 1);
            case "permits" -> permits(servers, base, numbers[0], numbers[1], numbers[2], numbers[3], numbers[4]);
            case "handOvers" -> handOvers(servers, base, numbers[0]);
            case "views" -> CuratorViews.views(servers, base, numbers[0], numbers[1]);
            case "arrivals" -> CuratorViews.arrivals(servers, base, numbers[0]);
            case "fanOut" -> CuratorViews.fanOut(servers, base, numbers[0], numbers[1]);
            case "cache" -> CuratorFleet.cache(servers, base, numbers[0], numbers[1] == 1);
            case "stopWatcher" -> CuratorFleet.stopWatcher(numbers[0]);
            case "viewSizes" -> CuratorFleet.viewSizes();
            case "increments" -> CuratorSync.increments(servers, base, numbers[0], numbers[1], numbers[2]);
            case "queued" -> CuratorSync.queued(servers, base, numbers[0], numbers[1], numbers[2], numbers[3], numbers[4] == 1);
            case "distributed" -> CuratorSync.distributed(servers, base, numbers[0], numbers[1], numbers[2], numbers[3], numbers[4]);
            case "closedLoop" -> new CuratorOverload(servers, base, numbers[1], numbers[2], numbers[3], numbers[4], numbers[5]).closedLoop(numbers[0]);
            case "openLoop" -> new CuratorOverload(servers, base, numbers[2], numbers[3], numbers[4], numbers[5], numbers[6]).openLoop(numbers[0], numbers[1]);
            default -> throw new IllegalArgumentException("no command " + words[0]);
        };
    }

    private static String cycles(String servers, String base, int clients, int locks, int lanes, int count) throws Exception {
        for (int index = 0; index < clients; index++) client(servers, index);
        long[] latencies = new long[count];
        Stopwatch watch = new Stopwatch();
        inLanes(lanes, count, (index, lane) -> {
            InterProcessMutex mutex = mutex(servers, lane % clients, base + "/lock-" + index % locks);
            long start = System.nanoTime();
            mutex.acquire();
            mutex.release();
            latencies[index] = System.nanoTime() - start;
        });
        return watch.measured(latencies);
    }

    private static String backlog(String servers, String base, int count, int waitMs, boolean isWarm) throws Exception {
        String path = base + "/lock";
        String[] addresses = servers.split(",");
        List<CuratorFramework> all = IntStream.range(0, count).parallel()
            .mapToObj(index -> connect(addresses[index % addresses.length], 10_000)).toList();
        List<InterProcessMutex> own = all.stream().map(client -> new InterProcessMutex(client, path)).toList();
        if (isWarm) inLanes(count, count, (index, lane) -> {
            own.get(index).acquire();
            own.get(index).release();
        });
        InterProcessMutex held = mutex(servers, 0, path);
        held.acquire();
        long[] latencies = new long[count];
        AtomicLong previous = new AtomicLong();
        List<Future<Object>> turns = IntStream.range(0, count).mapToObj(index -> THREADS.submit(() -> {
            own.get(index).acquire();
            long now = System.nanoTime();
            latencies[index] = now - previous.getAndSet(now);
            own.get(index).release();
            return null;
        })).toList();
        Thread.sleep(waitMs);
        Stopwatch watch = new Stopwatch();
        previous.set(System.nanoTime());
        held.release();
        for (Future<Object> turn : turns) turn.get();
        String result = watch.measured(latencies);
        inLanes(count, count, (index, lane) -> all.get(index).close());
        return result;
    }

    private static String permits(String servers, String base, int clients, int limit, int lanes, int count, int holdMs) throws Exception {
        List<InterProcessSemaphoreV2> semaphores = IntStream.range(0, clients)
            .mapToObj(index -> new InterProcessSemaphoreV2(client(servers, index), base + "/semaphore", limit)).toList();
        long[] latencies = new long[count];
        Stopwatch watch = new Stopwatch();
        inLanes(lanes, count, (index, lane) -> {
            long start = System.nanoTime();
            try (AutoCloseable lease = semaphores.get(lane % clients).acquire()) {
                Thread.sleep(holdMs);
            }
            latencies[index] = System.nanoTime() - start;
        });
        return watch.measured(latencies);
    }

    private static String handOvers(String servers, String base, int count) throws Exception {
        String path = base + "/latch";
        long[] latencies = new long[count];
        CompletableFuture<Long> leads = new CompletableFuture<>();
        LeaderLatch leader = latch(client(servers, 0), path, leads);
        leads.get();
        Stopwatch watch = new Stopwatch();
        for (int index = 0; index < count; index++) {
            CompletableFuture<Long> led = new CompletableFuture<>();
            LeaderLatch next = latch(client(servers, (index + 1) % 2), path, led);
            while (leader.getParticipants().size() < 2) Thread.sleep(1);
            Thread.sleep(5);
            long start = System.nanoTime();
            leader.close();
            latencies[index] = led.get() - start;
            leader = next;
        }
        leader.close();
        return watch.measured(latencies);
    }

    private static LeaderLatch latch(CuratorFramework client, String path, CompletableFuture<Long> leads) throws Exception {
        LeaderLatch latch = new LeaderLatch(client, path);
        latch.addListener(new LeaderLatchListener() {
            @Override
            public void isLeader() {
                leads.complete(System.nanoTime());
            }

            @Override
            public void notLeader() {}
        });
        latch.start();
        return latch;
    }

    static CuratorFramework client(String servers, int index) {
        String[] all = servers.split(",");
        return CLIENTS.computeIfAbsent(servers + " " + index, key -> connect(all[index % all.length]));
    }

    static CuratorFramework connect(String server) {
        return connect(server, 30_000);
    }

    private static CuratorFramework connect(String server, int sessionTimeoutMs) {
        CuratorFramework client = CuratorFrameworkFactory.builder()
            .connectString(server)
            .sessionTimeoutMs(sessionTimeoutMs)
            .connectionTimeoutMs(Math.min(sessionTimeoutMs, 15_000))
            .retryPolicy(new ExponentialBackoffRetry(100, 3))
            .ensembleTracker(false)
            .build();
        client.start();
        try {
            if (!client.blockUntilConnected(20, TimeUnit.SECONDS)) throw new IllegalStateException("not connected");
        } catch (InterruptedException interrupted) {
            throw new IllegalStateException(interrupted);
        }
        return client;
    }

    private static InterProcessMutex mutex(String servers, int client, String path) {
        return MUTEXES.computeIfAbsent(servers + " " + client + " " + path, key -> new InterProcessMutex(client(servers, client), path));
    }

    interface Operation {
        void run(int index, int lane) throws Exception;
    }

    /** Runs the operation `count` times, in `lanes` threads. */
    static void inLanes(int lanes, int count, Operation operation) throws Exception {
        AtomicInteger next = new AtomicInteger();
        List<Callable<Void>> work = IntStream.range(0, lanes).mapToObj(lane -> (Callable<Void>) () -> {
            for (int index = next.getAndIncrement(); index < count; index = next.getAndIncrement()) operation.run(index, lane);
            return null;
        }).toList();
        for (Future<Void> done : THREADS.invokeAll(work)) done.get();
    }

    /** The CPU time of a JVM, and the time of its JIT compilers. */
    record Usage(double cpuMs, long jitMs) {
        static final Usage NONE = new Usage(0, 0);

        static Usage current() {
            return new Usage(SYSTEM.getProcessCpuTime() / 1e6, ManagementFactory.getCompilationMXBean().getTotalCompilationTime());
        }

        Usage plus(Usage other) {
            return new Usage(cpuMs + other.cpuMs, jitMs + other.jitMs);
        }

        Usage minus(Usage other) {
            return new Usage(cpuMs - other.cpuMs, jitMs - other.jitMs);
        }
    }

    /** Measures elapsed time and the process's usage. */
    static final class Stopwatch {
        private final Usage before = Usage.current();
        private final long start = System.nanoTime();

        String measured(long[] latenciesNs) throws Exception {
            return measured(latenciesNs, () -> Usage.NONE);
        }

        /** Adds the usage of other processes, which is read after the clock has stopped. */
        String measured(long[] latenciesNs, Callable<Usage> others) throws Exception {
            double elapsedMs = (System.nanoTime() - start) / 1e6;
            Usage usage = Usage.current().minus(before).plus(others.call());
            String latencies = Arrays.stream(latenciesNs).mapToObj(ns -> String.valueOf(ns / 1000)).collect(Collectors.joining(","));
            return "{\"elapsedMs\":" + elapsedMs + ",\"cpuMs\":" + usage.cpuMs() + ",\"jitMs\":" + usage.jitMs() + ",\"latenciesUs\":[" + latencies + "]}";
        }
    }
}
