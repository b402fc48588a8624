import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Stream;
import org.apache.curator.x.discovery.ServiceDiscovery;
import org.apache.curator.x.discovery.ServiceDiscoveryBuilder;
import org.apache.curator.x.discovery.ServiceInstance;
import org.apache.curator.x.discovery.details.JsonInstanceSerializer;

/** Reads one service with each payload class that JVM services commonly use. */
final class Readers {
    private static final List<Class<?>> CLASSES = List.of(Object.class, String.class, Map.class, Void.class);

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
}
