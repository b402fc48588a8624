import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.recipes.atomic.DistributedAtomicLong;
import org.apache.curator.framework.recipes.atomic.PromotedToLock;
import org.apache.curator.framework.recipes.queue.DistributedQueue;
import org.apache.curator.framework.recipes.queue.QueueBuilder;
import org.apache.curator.framework.recipes.queue.QueueConsumer;
import org.apache.curator.framework.recipes.queue.QueueSerializer;
import org.apache.curator.framework.recipes.queue.SimpleDistributedQueue;
import org.apache.curator.framework.state.ConnectionState;
import org.apache.curator.retry.RetryNTimes;

/** DistributedAtomicLong, DistributedQueue and SimpleDistributedQueue: the scenarios of ../recipes/quorate-sync.ts. */
final class CuratorSync {
    private static final Map<String, DistributedAtomicLong> COUNTERS = new ConcurrentHashMap<>();

    private CuratorSync() {}

    static String increments(String servers, String base, int sessions, int callers, int count) throws Exception {
        String path = base + "/count";
        List<DistributedAtomicLong> counters = IntStream.range(0, sessions).mapToObj(index -> counter(servers, index, path)).toList();
        long before = newest(servers, path);
        long[] latencies = new long[count];
        CuratorHost.Stopwatch watch = new CuratorHost.Stopwatch();
        CuratorHost.inLanes(callers, count, (index, lane) -> {
            long start = System.nanoTime();
            while (!counters.get(lane % sessions).increment().succeeded()) Thread.onSpinWait();
            latencies[index] = System.nanoTime() - start;
        });
        String result = watch.measured(latencies);
        long added = newest(servers, path) - before;
        if (added != count) throw new IllegalStateException(added + " added in " + count + " increments");
        return result;
    }

    /** Syncs first, because this client's server may lag. */
    private static long newest(String servers, String path) throws Exception {
        CuratorHost.client(servers, 0).sync().forPath(path);
        return counter(servers, 0, path).get().postValue();
    }

    /** Makes as many optimistic attempts as Quorate does. */
    private static DistributedAtomicLong counter(String servers, int session, String path) {
        return COUNTERS.computeIfAbsent(servers + " " + session + " " + path, key -> {
            PromotedToLock lock = PromotedToLock.builder()
                .lockPath(path + "-lock")
                .retryPolicy(new RetryNTimes(8, 1))
                .timeout(30, TimeUnit.SECONDS)
                .build();
            return new DistributedAtomicLong(CuratorHost.client(servers, session), path, new RetryNTimes(8, 1), lock);
        });
    }

    static String queued(String servers, String base, int producers, int consumers, int lanes, int count, boolean isLeased,
        int concurrency) throws Exception {
        Items items = new Items(count);
        List<Putting> putting = new ArrayList<>();
        List<AutoCloseable> open = new ArrayList<>();
        for (int index = 0; index < producers + consumers; index++) {
            CuratorFramework client = CuratorHost.client(servers, index);
            boolean isProducer = index < producers;
            if (isLeased) {
                QueueBuilder<Integer> builder = QueueBuilder
                    .builder(client, isProducer ? null : items, items, base + "/queue")
                    .lockPath(base + "/locks")
                    .putInBackground(false);
                ExecutorService threads = Executors.newFixedThreadPool(concurrency);
                DistributedQueue<Integer> queue = (concurrency > 1 ? builder.executor(threads) : builder).buildQueue();
                queue.start();
                open.add(queue);
                open.add(() -> {
                    threads.shutdown();
                    threads.awaitTermination(30, TimeUnit.SECONDS);
                });
                if (isProducer) putting.add(queue::put);
            } else {
                SimpleDistributedQueue queue = new SimpleDistributedQueue(client, base + "/simple");
                if (isProducer) putting.add(item -> queue.offer(items.serialize(item)));
                else open.add(taking(queue, items));
            }
        }
        Thread.sleep(100);
        CuratorHost.Stopwatch watch = new CuratorHost.Stopwatch();
        CuratorHost.inLanes(lanes, count, (index, lane) -> {
            items.starts[index] = System.nanoTime();
            putting.get(lane % producers).put(index);
            items.arrivals[index].await();
        });
        String result = watch.measured(items.latencies);
        for (AutoCloseable each : open) each.close();
        return result;
    }

    private interface Putting {
        void put(int item) throws Exception;
    }

    /** A thread that takes items until it is closed. */
    private static AutoCloseable taking(SimpleDistributedQueue queue, Items items) {
        Future<?> thread = CuratorHost.THREADS.submit(() -> {
            while (true) items.consumeMessage(items.deserialize(queue.take()));
        });
        return () -> thread.cancel(true);
    }

    private static final class Items implements QueueConsumer<Integer>, QueueSerializer<Integer> {
        final long[] starts;
        final long[] latencies;
        final CountDownLatch[] arrivals;

        Items(int count) {
            starts = new long[count];
            latencies = new long[count];
            arrivals = IntStream.range(0, count).mapToObj(index -> new CountDownLatch(1)).toArray(CountDownLatch[]::new);
        }

        @Override
        public void consumeMessage(Integer item) {
            latencies[item] = System.nanoTime() - starts[item];
            arrivals[item].countDown();
        }

        @Override
        public void stateChanged(CuratorFramework client, ConnectionState state) {}

        @Override
        public byte[] serialize(Integer item) {
            return ByteBuffer.allocate(4).putInt(item).array();
        }

        @Override
        public Integer deserialize(byte[] bytes) {
            return ByteBuffer.wrap(bytes).getInt();
        }
    }
}
