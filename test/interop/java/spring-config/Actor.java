import java.util.List;

/** Runs the commands "app.*" on a Spring application, and all other commands on locks and elections. */
final class Actor {
    private String servers;
    private Application application;
    private Coordination coordination;

    Object run(String command, List<String> values) {
        Args args = new Args(values);
        if (command.startsWith("app.")) return application.run(command.substring("app.".length()), args);
        switch (command) {
            case "connect" -> {
                servers = args.text(0);
                application = new Application(servers);
            }
            case "close" -> close();
            default -> {
                if (coordination == null) coordination = new Coordination(servers);
                return coordination.run(command, args);
            }
        }
        return null;
    }

    void close() {
        if (application != null) application.close();
        if (coordination != null) coordination.close();
        coordination = null;
    }
}
