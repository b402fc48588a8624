import org.apache.curator.x.discovery.ServiceInstanceBuilder;

final class Instances {
    private Instances() {}

    /**
     * As ServiceInstance.builder(), without a default address. Curator looks for that address in the machine's network interfaces, and throws if one
     * of them disappears meanwhile. That happens whenever another test stops a container.
     */
    @SuppressWarnings("unchecked")
    static <T> ServiceInstanceBuilder<T> builder() throws ReflectiveOperationException {
        var constructor = ServiceInstanceBuilder.class.getDeclaredConstructor();
        constructor.setAccessible(true);
        return constructor.newInstance().registrationTimeUTC(System.currentTimeMillis());
    }
}
