import com.fasterxml.jackson.core.type.TypeReference;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import kafka.server.KafkaConfig;
import kafka.server.KafkaServer;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.kafka.common.utils.Time;
import scala.Option;

/** One Kafka broker in ZooKeeper mode, and the clients that bootstrap from it. */
final class Actor {
    private static final ObjectMapper JSON = new ObjectMapper();

    private KafkaServer broker;
    private String address;

    Object run(String command, List<String> values) throws Exception {
        Args args = new Args(values);
        switch (command) {
            case "connect" -> start(args.text(0), args.text(1), args.number(2), args.text(3));
            case "topic.create" -> createTopic(args.text(0), JSON.readValue(args.text(1), new TypeReference<>() {}));
            case "produce" -> {
                return produce(args.text(0), args.number(1));
            }
            case "close" -> close();
            default -> throw new IllegalArgumentException("unknown command " + command);
        }
        return true;
    }

    void close() {
        if (broker == null) return;
        broker.shutdown();
        broker.awaitShutdown();
        broker = null;
    }

    private void start(String servers, String id, int port, String directory) {
        address = "127.0.0.1:" + port;
        Map<String, String> settings = new HashMap<>();
        settings.put("zookeeper.connect", servers);
        settings.put("zookeeper.session.timeout.ms", "60000");
        settings.put("broker.id", id);
        settings.put("listeners", "PLAINTEXT://" + address);
        settings.put("log.dirs", directory);
        // A controlled shutdown would move the partitions' leaders, and leave no work for the next controller.
        settings.put("controlled.shutdown.enable", "false");
        // The cleaner's buffer takes 128 MiB.
        settings.put("log.cleaner.enable", "false");
        broker = new KafkaServer(new KafkaConfig(settings, false), Time.SYSTEM, Option.apply("broker-" + id), false);
        broker.startup();
    }

    private void createTopic(String name, Map<Integer, List<Integer>> replicas) throws Exception {
        try (Admin admin = Admin.create(Map.of("bootstrap.servers", address))) {
            admin.createTopics(List.of(new NewTopic(name, replicas))).all().get();
        }
    }

    /** Sends one record, and returns its offset. */
    private long produce(String topic, int partition) throws Exception {
        Map<String, Object> settings = Map.of("bootstrap.servers", address);
        var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
        try {
            // Without a controller, the send stays pending even after the producer's own delivery timeout.
            return producer.send(new ProducerRecord<>(topic, partition, "key", "value")).get(45, TimeUnit.SECONDS).offset();
        } finally {
            producer.close(Duration.ZERO);
        }
    }
}
