import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.apache.curator.x.discovery.ServiceInstanceBuilder;
import org.springframework.boot.builder.SpringApplicationBuilder;
import org.springframework.cloud.client.ServiceInstance;
import org.springframework.cloud.client.discovery.DiscoveryClient;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.web.client.RestTemplate;

/** One Spring application, with its own session and HTTP server. */
final class Actor {
    static {
        // Curator's own filter throws if a network interface disappears, as it does when another test stops a container.
        ServiceInstanceBuilder.setLocalIpFilter((network, address) -> false);
    }

    private ConfigurableApplicationContext context;

    Object run(String command, List<String> args) {
        switch (command) {
            case "connect" -> context = new SpringApplicationBuilder(Application.class)
                .properties("spring.cloud.zookeeper.connect-string=" + args.get(0))
                .run(args.stream().skip(1).toArray(String[]::new));
            case "instances" -> {
                return instances(args.get(0));
            }
            case "get" -> {
                return context.getBean(RestTemplate.class).getForObject("http://" + args.get(0) + "/", String.class);
            }
            case "close" -> close();
            default -> throw new IllegalArgumentException("unknown command " + command);
        }
        return null;
    }

    void close() {
        if (context != null) context.close();
    }

    /** The instances that the DiscoveryClient lists, by id. */
    private Map<String, Object> instances(String service) {
        Map<String, Object> byId = new TreeMap<>();
        for (ServiceInstance each : context.getBean(DiscoveryClient.class).getInstances(service)) {
            byId.put(each.getInstanceId(), Map.of("uri", each.getUri(), "port", each.getPort(), "metadata", each.getMetadata()));
        }
        return byId;
    }
}
