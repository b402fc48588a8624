import org.apache.curator.framework.CuratorFramework;

/** Curator's compressed znodes. Its decompressing reader rejects other data. */
final class Compressed {
    private Compressed() {}

    static void addTo(Actor actor) {
        actor.on("compressed.create", args -> actor.client().create().compressed().creatingParentsIfNeeded()
            .forPath(args.text(0), args.bytes(1)));
        actor.on("compressed.set", args -> actor.client().setData().compressed()
            .forPath(args.text(0), args.bytes(1)).getVersion());
        actor.on("compressed.get", args -> text(actor.client(), args.text(0)));
    }

    private static String text(CuratorFramework client, String path) throws Exception {
        return new String(client.getData().decompressed().forPath(path), java.nio.charset.StandardCharsets.UTF_8);
    }
}
