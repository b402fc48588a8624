import java.util.HashMap;
import java.util.Map;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.recipes.cache.CuratorCache;
import org.apache.curator.utils.ZKPaths;
import org.apache.curator.x.discovery.ServiceInstance;

/** CuratorCache: the watchers of ../recipes/quorate-fleet.ts. */
final class CuratorFleet {
    private record Watcher(CuratorFramework client, CuratorCache cache) {}

    private static final Map<Integer, Watcher> WATCHERS = new HashMap<>();

    private CuratorFleet() {}

    static String cache(String server, String path, int index, boolean isMember) throws Exception {
        CuratorFramework client = CuratorHost.connect(server);
        if (isMember) {
            ZKPaths.PathAndNode service = ZKPaths.getPathAndNode(path);
            CuratorViews.discovery(client, service.getPath()).registerService(
                ServiceInstance.<Void>builder().name(service.getNode()).address("10.0.0." + index).port(8080).build());
        }
        CuratorCache cache = CuratorCache.build(client, path);
        cache.start();
        WATCHERS.put(index, new Watcher(client, cache));
        return "{}";
    }

    static String stopWatcher(int index) {
        WATCHERS.remove(index).client().close();
        return "{}";
    }

    /** A cache also holds the directory. */
    static String viewSizes() {
        return "{\"sizes\":" + WATCHERS.values().stream().map(watcher -> watcher.cache().size() - 1).toList() + "}";
    }
}
