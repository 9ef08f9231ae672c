package fencepost.kafka;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.concurrent.ArrayBlockingQueue;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.TimeUnit;
import org.apache.zookeeper.Watcher.Event.KeeperState;
import org.apache.zookeeper.ZooKeeper;

/** Ends another client's session: it takes the session over, closes it, and tries again until a server calls it expired. */
record SessionExpiry(String ensemble, long session, byte[] password) implements Runnable {
    /** A longer wait would let the fault take effect long after its time. */
    private static final int WAIT_MS = 1_000;
    /** The owner can take its session back before it is closed. */
    private static final int ATTEMPTS = 4;

    @Override
    public void run() {
        try {
            KeeperState state = resumeAndClose();
            if (state != KeeperState.SyncConnected) return;
            for (int attempt = 1; attempt < ATTEMPTS && state != KeeperState.Expired; attempt++) state = resumeAndClose();
            if (state == KeeperState.Expired) Observer.tell("session-ended", "session", session);
        } catch (IOException failure) {
            throw new UncheckedIOException(failure);
        } catch (InterruptedException _) {
            Thread.currentThread().interrupt();
        }
    }

    /** Returns the state in which the session was found, or null without an answer. */
    private KeeperState resumeAndClose() throws IOException, InterruptedException {
        BlockingQueue<KeeperState> states = new ArrayBlockingQueue<>(1);
        try (ZooKeeper client = new ZooKeeper(ensemble, WAIT_MS, event -> states.offer(event.getState()), session, password)) {
            return states.poll(WAIT_MS, TimeUnit.MILLISECONDS);
        }
    }
}
