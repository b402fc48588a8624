import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.function.IntConsumer;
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
    private static final Numbers NUMBERS = new Numbers();
    /** They serve all rounds of this host's scenario, so that they warm up. */
    private static final List<CuratorConsumer> CONSUMERS = new ArrayList<>();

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

    static String queued(String servers, String base, int producers, int consumers, int lanes, int count, boolean isLeased)
        throws Exception {
        Items items = new Items(count);
        List<Putting> putting = new ArrayList<>();
        List<AutoCloseable> open = new ArrayList<>();
        for (int index = 0; index < producers + consumers; index++) {
            CuratorFramework client = CuratorHost.client(servers, index);
            boolean isProducer = index < producers;
            if (isLeased) {
                DistributedQueue<Integer> queue = leased(client, base, isProducer ? null : items::receive).buildQueue();
                queue.start();
                open.add(queue);
                if (isProducer) putting.add(queue::put);
            } else {
                SimpleDistributedQueue queue = new SimpleDistributedQueue(client, base + "/simple");
                if (isProducer) putting.add(item -> queue.offer(NUMBERS.serialize(item)));
                else open.add(taking(queue, items));
            }
        }
        Thread.sleep(100);
        CuratorHost.Stopwatch watch = new CuratorHost.Stopwatch();
        items.send(putting, lanes);
        String result = watch.measured(items.latencies);
        for (AutoCloseable each : open) each.close();
        return result;
    }

    static String distributed(String servers, String base, int producers, int consumers, int lanes, int count, int concurrency)
        throws Exception {
        String path = base + "/distributed";
        while (CONSUMERS.size() < consumers) CONSUMERS.add(new CuratorConsumer(servers, path, producers + CONSUMERS.size(), concurrency));
        Items items = new Items(count);
        for (CuratorConsumer consumer : CONSUMERS) consumer.onItem = items::receive;
        List<DistributedQueue<Integer>> queues = new ArrayList<>();
        for (int index = 0; index < producers; index++) {
            queues.add(leased(CuratorHost.client(servers, index), path, null).buildQueue());
            queues.get(index).start();
        }
        CuratorHost.Usage before = consumersUsage();
        Thread.sleep(100);
        CuratorHost.Stopwatch watch = new CuratorHost.Stopwatch();
        items.send(queues.stream().<Putting>map(queue -> queue::put).toList(), lanes);
        String result = watch.measured(items.latencies, () -> consumersUsage().minus(before));
        for (DistributedQueue<Integer> queue : queues) queue.close();
        return result;
    }

    private static CuratorHost.Usage consumersUsage() throws Exception {
        CuratorHost.Usage sum = CuratorHost.Usage.NONE;
        for (CuratorConsumer consumer : CONSUMERS) sum = sum.plus(consumer.usage());
        return sum;
    }

    /** A queue that redelivers an item if its consumer crashes. {@code receive} is null for a producer. */
    static QueueBuilder<Integer> leased(CuratorFramework client, String base, IntConsumer receive) {
        QueueConsumer<Integer> consumer = receive == null ? null : new QueueConsumer<>() {
            @Override
            public void consumeMessage(Integer item) {
                receive.accept(item);
            }

            @Override
            public void stateChanged(CuratorFramework client, ConnectionState state) {}
        };
        return QueueBuilder.builder(client, consumer, NUMBERS, base + "/queue").lockPath(base + "/locks").putInBackground(false);
    }

    private interface Putting {
        void put(int item) throws Exception;
    }

    /** A thread that takes items until it is closed. */
    private static AutoCloseable taking(SimpleDistributedQueue queue, Items items) {
        Future<?> thread = CuratorHost.THREADS.submit(() -> {
            while (true) items.receive(NUMBERS.deserialize(queue.take()));
        });
        return () -> thread.cancel(true);
    }

    private static final class Items {
        final long[] starts;
        final long[] latencies;
        final CountDownLatch[] arrivals;

        Items(int count) {
            starts = new long[count];
            latencies = new long[count];
            arrivals = IntStream.range(0, count).mapToObj(index -> new CountDownLatch(1)).toArray(CountDownLatch[]::new);
        }

        void send(List<Putting> producers, int lanes) throws Exception {
            CuratorHost.inLanes(lanes, starts.length, (index, lane) -> {
                starts[index] = System.nanoTime();
                producers.get(lane % producers.size()).put(index);
                arrivals[index].await();
            });
        }

        void receive(int item) {
            latencies[item] = System.nanoTime() - starts[item];
            arrivals[item].countDown();
        }
    }

    private static final class Numbers implements QueueSerializer<Integer> {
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
