import java.util.concurrent.CountDownLatch;
import java.util.function.BooleanSupplier;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.leader.LeaderSelector;
import org.apache.curator.framework.recipes.leader.LeaderSelectorListenerAdapter;
import org.apache.curator.retry.RetryNTimes;
import org.springframework.integration.leader.DefaultCandidate;
import org.springframework.integration.zookeeper.leader.LeaderInitiator;
import org.springframework.integration.zookeeper.lock.ZookeeperLockRegistry;

/** Spring Integration's lock and election at their default paths, and Curator's LeaderSelector. */
final class Coordination {
    private record Candidate(BooleanSupplier leads, Runnable leave) {}

    private final CuratorFramework curator;
    private final ZookeeperLockRegistry locks;
    private Candidate candidate;

    Coordination(String servers) {
        curator = CuratorFrameworkFactory.newClient(servers, 60_000, 60_000, new RetryNTimes(3, 500));
        curator.start();
        locks = new ZookeeperLockRegistry(curator);
    }

    Object run(String command, Args args) {
        switch (command) {
            case "lock" -> locks.obtain(args.text(0)).lock();
            case "tryLock" -> {
                return locks.obtain(args.text(0)).tryLock();
            }
            case "unlock" -> locks.obtain(args.text(0)).unlock();
            case "startLeaderInitiator" -> candidate = startInitiator(args.text(0));
            case "startLeaderSelector" -> candidate = startSelector(args.text(0));
            case "leads" -> {
                return candidate.leads.getAsBoolean();
            }
            case "leave" -> leave();
            default -> throw new IllegalArgumentException("unknown command " + command);
        }
        return null;
    }

    private Candidate startInitiator(String role) {
        var initiator = new LeaderInitiator(curator, new DefaultCandidate("spring", role));
        initiator.start();
        return new Candidate(() -> initiator.getContext().isLeader(), initiator::stop);
    }

    private Candidate startSelector(String path) {
        var selector = new LeaderSelector(curator, path, new LeaderSelectorListenerAdapter() {
            @Override
            public void takeLeadership(CuratorFramework client) throws InterruptedException {
                // Leads until close() interrupts this thread.
                new CountDownLatch(1).await();
            }
        });
        selector.start();
        return new Candidate(selector::hasLeadership, selector::close);
    }

    private void leave() {
        if (candidate != null) candidate.leave.run();
        candidate = null;
    }

    void close() {
        leave();
        locks.destroy();
        curator.close();
    }
}
