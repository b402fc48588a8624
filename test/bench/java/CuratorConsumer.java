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

/** A child process that consumes a DistributedQueue: see ../recipes/consumer-process.ts for the protocol. */
public final class CuratorConsumer {
    volatile IntConsumer onItem = item -> {};
    private final BlockingQueue<Double> cpuTimesMs = new LinkedBlockingQueue<>();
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
                if (line.startsWith("cpu ")) cpuTimesMs.add(Double.parseDouble(line.substring("cpu ".length())));
                else onItem.accept(Integer.parseInt(line));
            });
            System.err.println("a consumer process ended");
            System.exit(1);
        });
    }

    /** The process's CPU time so far. The first call also waits until the process is connected. */
    double cpuMs() throws InterruptedException {
        input.println();
        return cpuTimesMs.take();
    }

    public static void main(String[] arguments) throws Exception {
        CuratorFramework client = CuratorHost.client(arguments[0], Integer.parseInt(arguments[2]));
        int concurrency = Integer.parseInt(arguments[3]);
        QueueBuilder<Integer> builder = CuratorSync.leased(client, arguments[1], System.out::println);
        if (concurrency > 1) builder.executor(Executors.newFixedThreadPool(concurrency));
        DistributedQueue<Integer> queue = builder.buildQueue();
        queue.start();
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
        while (input.readLine() != null) System.out.println("cpu " + CuratorHost.SYSTEM.getProcessCpuTime() / 1e6);
        queue.close();
        client.close();
        System.exit(0);
    }
}
