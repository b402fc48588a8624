import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.retry.RetryNTimes;
import org.apache.zookeeper.KeeperException;
import org.apache.zookeeper.Watcher;
import org.apache.zookeeper.ZooKeeper;

/** A Curator client with its open recipes and their commands. Used by one thread only. */
final class Actor {
    interface Command {
        Object run(Args args) throws Exception;
    }

    /** A recipe's constructor. */
    interface Maker<T> {
        T make(CuratorFramework client) throws Exception;
    }

    private static final int SESSION_TIMEOUT_MS = 8_000;

    private final Map<String, Command> commands = new HashMap<>();
    private final Map<String, Object> recipes = new LinkedHashMap<>();
    private CuratorFramework client;
    private String servers;

    Actor() {
        on("connect", args -> connect(args.text(0), args.optional(1)));
        on("session", args -> Long.toHexString(zookeeper().getSessionId()));
        on("session.kill", args -> killSession());
        on("sync", args -> sync(args.text(0)));
        on("close", args -> {
            close();
            return null;
        });
        Locks.addTo(this);
        Contention.addTo(this);
        Leadership.addTo(this);
        Nodes.addTo(this);
        Counters.addTo(this);
        Discovery.addTo(this);
        Beans.addTo(this);
        Readers.addTo(this);
        Compressed.addTo(this);
    }

    void on(String name, Command command) {
        commands.put(name, command);
    }

    Object run(String name, List<String> args) throws Exception {
        Command command = commands.get(name);
        if (command == null) throw new IllegalArgumentException("no command " + name);
        return command.run(new Args(args));
    }

    CuratorFramework client() {
        return client;
    }

    /** Returns the recipe of this kind and path, and creates it on first use. */
    @SuppressWarnings("unchecked")
    <T> T recipe(String kind, String path, Maker<T> maker) throws Exception {
        String key = kind + " " + path;
        if (!recipes.containsKey(key)) recipes.put(key, maker.make(client));
        return (T) recipes.get(key);
    }

    @SuppressWarnings("unchecked")
    <T> T recipe(String kind, String path) {
        Object recipe = recipes.get(kind + " " + path);
        if (recipe == null) throw new IllegalStateException("no " + kind + " was started at " + path);
        return (T) recipe;
    }

    /** Closes and forgets a recipe. */
    Object end(String kind, String path) throws Exception {
        Object recipe = recipes.remove(kind + " " + path);
        if (recipe instanceof AutoCloseable closeable) closeable.close();
        return null;
    }

    void close() {
        List<Object> newestFirst = new ArrayList<>(recipes.values());
        Collections.reverse(newestFirst);
        newestFirst.forEach(recipe -> {
            try {
                if (recipe instanceof AutoCloseable closeable) closeable.close();
            } catch (Exception failure) {
                failure.printStackTrace();
            }
        });
        recipes.clear();
        if (client != null) client.close();
        client = null;
    }

    private Object connect(String connectString, String digest) throws Exception {
        CuratorFrameworkFactory.Builder builder = CuratorFrameworkFactory.builder()
            .connectString(connectString)
            .sessionTimeoutMs(SESSION_TIMEOUT_MS)
            .retryPolicy(new RetryNTimes(20, 100));
        if (digest != null) builder.authorization("digest", digest.getBytes());
        servers = connectString;
        client = builder.build();
        client.start();
        if (!client.blockUntilConnected(20, TimeUnit.SECONDS)) throw new IllegalStateException("not connected");
        return Long.toHexString(zookeeper().getSessionId());
    }

    private ZooKeeper zookeeper() throws Exception {
        return client.getZookeeperClient().getZooKeeper();
    }

    /**
   * Waits until this client's server, which may lag, has applied all earlier writes. A failing write is ordered after all of them, even
   * on the leader, which responds to a sync immediately.
     */
    private Object sync(String path) throws Exception {
        try {
            zookeeper().delete(path + "/" + UUID.randomUUID(), -1);
        } catch (KeeperException.NoNodeException | KeeperException.NoAuthException expected) {
            // Either error shows that the write was ordered.
        }
        return null;
    }

    /** Ends the session without the client's knowledge: a second connection takes it over and closes it. */
    private Object killSession() throws Exception {
        ZooKeeper own = zookeeper();
        CountDownLatch connected = new CountDownLatch(1);
        ZooKeeper thief = new ZooKeeper(servers, SESSION_TIMEOUT_MS, event -> {
            if (event.getState() == Watcher.Event.KeeperState.SyncConnected) connected.countDown();
        }, own.getSessionId(), own.getSessionPasswd());
        try {
            if (!connected.await(10, TimeUnit.SECONDS)) throw new IllegalStateException("the session was not taken over");
        } finally {
            thief.close();
        }
        return null;
    }
}
