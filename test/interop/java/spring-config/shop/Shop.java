package shop;

import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.boot.autoconfigure.integration.IntegrationAutoConfiguration;
import org.springframework.boot.context.properties.ConfigurationProperties;
import org.springframework.boot.context.properties.EnableConfigurationProperties;

/** The application's main class. */
@EnableAutoConfiguration(exclude = IntegrationAutoConfiguration.class)
@EnableConfigurationProperties(Shop.Properties.class)
public class Shop {
    /** Spring binds this bean at the start, and again after each change. */
    @ConfigurationProperties("shop")
    public static class Properties {
        private final Map<String, Boolean> features = new ConcurrentHashMap<>();

        public Map<String, Boolean> getFeatures() {
            return features;
        }
    }
}
