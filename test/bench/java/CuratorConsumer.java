import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.lang.management.ManagementFactory;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.Executors;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.function.IntConsumer;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.recipes.queue.DistributedQueue;
import org.apache.curator.framework.recipes.queue.QueueBuilder;

/** A child process that consumes a DistributedQueue: see ../recipes/consumer-process.ts for the protocol. Its "cpu" line also has the JIT time. */
public final class CuratorConsumer {
    volatile IntConsumer onItem = item -> {};
    private final BlockingQueue<CuratorHost.Usage> usages = new LinkedBlockingQueue<>();
    private final PrintStream input;

    /** Starts the process, with the flags of this one. */
    CuratorConsumer(String servers, String base, int session, int concurrency) throws Exception {
        List<String> command = new ArrayList<>(List.of("java", "-cp", System.getProperty("java.class.path")));
        command.addAll(ManagementFactory.getRuntimeMXBean().getInputArguments());
        command.addAll(List.of("CuratorConsumer", servers, base, String.valueOf(session), String.valueOf(concurrency)));
        Process child = new ProcessBuilder(command).redirectError(ProcessBuilder.Redirect.INHERIT).start();
        input = new PrintStream(child.getOutputStream(), true);
        CuratorHost.THREADS.execute(() -> {
            new BufferedReader(new InputStreamReader(child.getInputStream())).lines().forEach(line -> {
                String[] words = line.split(" ");
                if (words[0].equals("cpu")) usages.add(new CuratorHost.Usage(Double.parseDouble(words[1]), Long.parseLong(words[2])));
                else onItem.accept(Integer.parseInt(line));
            });
            System.err.println("a consumer process ended");
            System.exit(1);
        });
    }

    /** The process's usage so far. The first call also waits until the process is connected. */
    CuratorHost.Usage usage() throws InterruptedException {
        input.println();
        return usages.take();
    }

    public static void main(String[] arguments) throws Exception {
        CuratorFramework client = CuratorHost.client(arguments[0], Integer.parseInt(arguments[2]));
        int concurrency = Integer.parseInt(arguments[3]);
        QueueBuilder<Integer> builder = CuratorSync.leased(client, arguments[1], System.out::println);
        if (concurrency > 1) builder.executor(Executors.newFixedThreadPool(concurrency));
        DistributedQueue<Integer> queue = builder.buildQueue();
        queue.start();
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
        while (input.readLine() != null) {
            CuratorHost.Usage usage = CuratorHost.Usage.current();
            System.out.println("cpu " + usage.cpuMs() + " " + usage.jitMs());
        }
        queue.close();
        client.close();
        System.exit(0);
    }
}
