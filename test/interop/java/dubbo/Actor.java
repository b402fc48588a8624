import com.alibaba.fastjson2.JSON;
import com.alibaba.fastjson2.JSONObject;
import com.google.protobuf.StringValue;
import demo.Echo;
import demo.Greeter;
import demo.Other;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import org.apache.dubbo.config.ApplicationConfig;
import org.apache.dubbo.config.ProtocolConfig;
import org.apache.dubbo.config.ReferenceConfig;
import org.apache.dubbo.config.RegistryConfig;
import org.apache.dubbo.config.ServiceConfig;
import org.apache.dubbo.config.bootstrap.DubboBootstrap;
import org.apache.dubbo.qos.command.impl.Offline;
import org.apache.dubbo.rpc.model.FrameworkModel;

/** One Dubbo application, with a framework and a ZooKeeper session of its own. */
final class Actor {
    private record Provider(String label) implements Other {
        public String hello(String name) {
            return label;
        }
    }

    private final FrameworkModel framework = new FrameworkModel();
    private final ReferenceConfig<Object> reference = new ReferenceConfig<>();

    Object run(String command, List<String> values) throws Exception {
        Args args = new Args(values);
        switch (command) {
            case "connect" -> start(args.text(0), JSON.parseObject(args.text(1)));
            case "offline" -> new Offline(framework).execute(null, new String[] {args.text(0)});
            case "close" -> close();
            case "call" -> {
                return call(args.number(0));
            }
            case "pid" -> {
                return ProcessHandle.current().pid();
            }
            default -> throw new IllegalArgumentException("unknown command " + command);
        }
        return true;
    }

    void close() {
        framework.destroy();
    }

    private void start(String server, JSONObject settings) throws Exception {
        RegistryConfig registry = new RegistryConfig("zookeeper://" + server);
        DubboBootstrap bootstrap = DubboBootstrap.newInstance(framework)
            .application(fill(new ApplicationConfig(), settings.getJSONObject("application")))
            .registry(fill(registry, settings.getJSONObject("registry")));
        for (JSONObject fields : list(settings, "protocols")) {
            bootstrap.protocol(fill(new ProtocolConfig(), fields));
        }
        for (JSONObject fields : list(settings, "services")) {
            ServiceConfig<Object> service = new ServiceConfig<>();
            service.setRef(new Provider((String) fields.remove("label")));
            bootstrap.service(fill(service, fields));
        }
        if (settings.containsKey("reference")) {
            bootstrap.reference(fill(reference, settings.getJSONObject("reference")));
        }
        bootstrap.start();
    }

    /** Returns the distinct responses, or throws the error of the first call that fails. */
    private Set<String> call(int count) {
        Object proxy = reference.get();
        Set<String> responses = new TreeSet<>();
        for (int i = 0; i < count; i++) {
            responses.add(proxy instanceof Echo echo ? echo.echo(StringValue.of("x")).getValue() : ((Greeter) proxy).hello("x"));
        }
        return responses;
    }

    private static List<JSONObject> list(JSONObject settings, String key) {
        return settings.containsKey(key) ? settings.getJSONArray(key).toList(JSONObject.class) : List.of();
    }

    /** Calls a setter for each field. */
    private static <T> T fill(T config, JSONObject fields) throws Exception {
        for (Map.Entry<String, Object> field : fields.entrySet()) {
            Arrays.stream(config.getClass().getMethods())
                .filter(method -> method.getName().equalsIgnoreCase("set" + field.getKey()))
                .filter(method -> method.getParameterCount() == 1 && method.getParameterTypes()[0].isInstance(field.getValue()))
                .findFirst()
                .orElseThrow(() -> new IllegalArgumentException("no setter for " + field))
                .invoke(config, field.getValue());
        }
        return config;
    }
}
