package fencepost.kafka;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.fasterxml.jackson.databind.JsonNode;
import fencepost.launcher.Driver;
import java.io.IOException;
import java.util.HexFormat;
import java.util.List;
import org.apache.zookeeper.KeeperException;
import org.apache.zookeeper.Op;
import org.apache.zookeeper.OpResult;
import org.apache.zookeeper.ZooKeeper;

/**
 * Polls which broker has claimed /controller, and in which epoch. Its argument is the ensemble's connect string. A
 * message with a `session` and its `password` makes it end that session. One with a `path` makes it write the
 * `text` there, or delete that znode if the text is null.
 */
public final class ControllerReader {
    private static final int SESSION_MS = 3_000;

    private final String ensemble;
    private ZooKeeper session;

    private ControllerReader(String ensemble) {
        this.ensemble = ensemble;
    }

    public static void main(String[] arguments) throws IOException, InterruptedException {
        ControllerReader reader = new ControllerReader(arguments[0]);
        Observer.repeat(reader::poll);
        while (true) {
            JsonNode message = Messages.parse(Driver.receive());
            if (message.has("session")) {
                byte[] password = HexFormat.of().parseHex(message.get("password").asText());
                new Thread(new SessionExpiry(arguments[0], message.get("session").asLong(), password)).start();
            } else {
                reader.write(message.get("path").asText(), message.get("text").textValue());
            }
        }
    }

    private synchronized ZooKeeper session() throws IOException {
        if (session == null || !session.getState().isAlive()) session = new ZooKeeper(ensemble, SESSION_MS, _ -> { });
        return session;
    }

    private void poll() throws IOException, InterruptedException {
        try {
            List<OpResult> results = session().multi(List.of(Op.getData("/controller"), Op.getData("/controller_epoch")));
            // One transaction writes both znodes.
            if (results.get(0) instanceof OpResult.GetDataResult claim && results.get(1) instanceof OpResult.GetDataResult epoch
                    && claim.getStat().getCzxid() == epoch.getStat().getMzxid()) {
                int broker = Messages.parse(new String(claim.getData(), UTF_8)).get("brokerid").asInt();
                Observer.tell("controller", "node", broker, "epoch", Integer.parseInt(new String(epoch.getData(), UTF_8)));
            }
        } catch (KeeperException _) {
            // The next poll may reach another server.
        }
    }

    private void write(String path, String text) throws IOException, InterruptedException {
        try {
            if (text == null) {
                session().delete(path, -1);
            } else {
                session().setData(path, text.getBytes(UTF_8), -1);
            }
            Observer.tell("znode-written", "path", path, "error", null);
        } catch (KeeperException failure) {
            Observer.tell("znode-written", "path", path, "error", failure.code().name());
        }
    }
}
