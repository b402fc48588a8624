import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.springframework.boot.Banner;
import org.springframework.boot.WebApplicationType;
import org.springframework.boot.builder.SpringApplicationBuilder;
import org.springframework.boot.context.properties.bind.Binder;
import org.springframework.boot.logging.LoggingSystem;
import org.springframework.cloud.bootstrap.config.BootstrapPropertySource;
import org.springframework.cloud.context.refresh.ContextRefresher;
import org.springframework.cloud.zookeeper.config.ZookeeperPropertySource;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.core.env.StandardEnvironment;
import shop.Shop;

/** One Spring Boot application at a time, without a web server. */
final class Application {
    private final String servers;
    private ConfigurableApplicationContext context;

    Application(String servers) {
        this.servers = servers;
    }

    Object run(String command, Args args) {
        return switch (command) {
            case "start" -> start(args.values());
            case "refresh" -> context.getBean(ContextRefresher.class).refresh();
            case "settings" -> Binder.get(context.getEnvironment()).bindOrCreate("app", Settings.class);
            case "features" -> context.getBean(Shop.Properties.class).getFeatures();
            case "logLevel" -> context.getBean(LoggingSystem.class).getLoggerConfiguration(args.text(0)).getConfiguredLevel();
            default -> throw new IllegalArgumentException("unknown command " + command);
        };
    }

    /**
     * Starts or restarts the application, and returns its contexts from the highest precedence to the lowest.
     *
     * @param words arguments (--a=b), system properties (-Da=b) and environment variables (A=b)
     */
    private List<String> start(List<String> words) {
        close();
        var arguments = new ArrayList<>(List.of("--spring.cloud.zookeeper.connect-string=" + servers));
        var variables = new HashMap<String, Object>();
        var properties = new HashMap<>(new StandardEnvironment().getSystemProperties());
        for (String word : words) {
            String[] pair = word.split("=", 2);
            if (word.startsWith("--")) arguments.add(word);
            else if (word.startsWith("-D")) properties.put(pair[0].substring(2), pair[1]);
            else variables.put(pair[0], pair[1]);
        }
        // All applications share this JVM, which cannot change its own environment variables.
        var environment = new StandardEnvironment() {
            @Override
            public Map<String, Object> getSystemEnvironment() {
                return variables;
            }

            @Override
            public Map<String, Object> getSystemProperties() {
                return properties;
            }
        };
        context = new SpringApplicationBuilder(Shop.class)
            .environment(environment)
            .web(WebApplicationType.NONE)
            .bannerMode(Banner.Mode.OFF)
            .registerShutdownHook(false)
            .run(arguments.toArray(String[]::new));
        return context.getEnvironment().getPropertySources().stream()
            .<Object>map(source -> source instanceof BootstrapPropertySource<?> wrapper ? wrapper.getDelegate() : source)
            .filter(ZookeeperPropertySource.class::isInstance)
            .map(source -> ((ZookeeperPropertySource) source).getContext())
            .distinct()
            .toList();
    }

    void close() {
        if (context == null) return;
        context.close();
        if (context.getParent() instanceof ConfigurableApplicationContext parent) parent.close();
        context = null;
    }
}
