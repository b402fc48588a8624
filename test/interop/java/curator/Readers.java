import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Stream;
import org.apache.curator.x.discovery.ServiceDiscovery;
import org.apache.curator.x.discovery.ServiceDiscoveryBuilder;
import org.apache.curator.x.discovery.ServiceInstance;
import org.apache.curator.x.discovery.details.JsonInstanceSerializer;
import org.springframework.cloud.zookeeper.discovery.ZookeeperInstance;

/** Reads one service with each payload class that JVM services commonly use. */
final class Readers {
    private static final List<Class<?>> CLASSES =
        List.of(Object.class, String.class, Map.class, Void.class, ZookeeperInstance.class);

    private Readers() {}

    static void addTo(Actor actor) {
        // By the class's name: the instances with their payloads.
        actor.on("readers.read", args -> {
            Map<String, List<String>> read = new TreeMap<>();
            for (Class<?> payload : CLASSES) {
                read.put(payload.getSimpleName(), instances(actor, args, payload)
                    .map(instance -> instance.getId() + " " + instance.getPayload()).sorted().toList());
            }
            return read;
        });
        actor.on("readers.spring", args -> instances(actor, args, ZookeeperInstance.class)
            .filter(Readers::isCalled).map(Readers::described).sorted().toList());
        // Spring Cloud's getUri().
        actor.on("readers.uris", args -> instances(actor, args, ZookeeperInstance.class)
            .map(instance -> java.net.URI.create(instance.buildUriSpec()).toString()).sorted().toList());
        actor.on("readers.register", args -> {
            ZookeeperInstance payload = new ZookeeperInstance();
            payload.setId(args.text(1));
            payload.setName(args.text(1));
            payload.getMetadata().put("instance_status", args.text(3));
            ServiceInstance<ZookeeperInstance> instance = Instances.<ZookeeperInstance>builder()
                .name(args.text(1)).id(args.text(2)).address("jvm").port(1).payload(payload).build();
            ServiceDiscovery<ZookeeperInstance> discovery = actor.recipe("readers", args.text(0), client ->
                discovery(actor, args, ZookeeperInstance.class));
            discovery.start();
            discovery.registerService(instance);
            return null;
        });
        actor.on("readers.close", args -> actor.end("readers", args.text(0)));
    }

    private static <T> ServiceDiscovery<T> discovery(Actor actor, Args args, Class<T> payload) {
        return ServiceDiscoveryBuilder.builder(payload)
            .client(actor.client())
            .basePath(args.text(0))
            .serializer(new JsonInstanceSerializer<>(payload))
            .build();
    }

    private static <T> Stream<ServiceInstance<T>> instances(Actor actor, Args args, Class<T> payload) throws Exception {
        try (ServiceDiscovery<T> discovery = discovery(actor, args, payload)) {
            return List.copyOf(discovery.queryForInstances(args.text(1))).stream();
        }
    }

    /** Spring Cloud's load balancer uses instances whose status is UP or absent. */
    private static boolean isCalled(ServiceInstance<ZookeeperInstance> instance) {
        ZookeeperInstance payload = instance.getPayload();
        String status = payload == null ? null : payload.getMetadata().get("instance_status");
        return status == null || status.isBlank() || status.equalsIgnoreCase("UP");
    }

    /** Its discovery client fails for all instances if one has no port. */
    private static String described(ServiceInstance<ZookeeperInstance> instance) {
        int port = instance.getSslPort() == null ? instance.getPort() : instance.getSslPort();
        Map<String, String> metadata = instance.getPayload() == null ? Map.of() : new TreeMap<>(instance.getPayload().getMetadata());
        return instance.getId() + " " + port + " " + metadata;
    }
}
