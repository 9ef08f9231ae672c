package fencepost.kafka;

import fencepost.core.Simulation;
import fencepost.kafka.Exchanges.Moment;
import fencepost.launcher.Driver;
import fencepost.network.Network;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.Set;
import java.util.function.BiConsumer;

/** Stops the JVM at the messages for which a fault waits. `points.py` describes its order and its reports. */
final class AwaitedMessages {
    private static final String ANY_API = "*", RARE = "rare";

    private final KafkaPurposes purposes = new KafkaPurposes();
    private final RareMessages rare = new RareMessages();
    private int reportingHost;
    /** Each is RARE, or an API's name and the number of a moment, such as "Produce:0". */
    private Set<String> awaited = Set.of();

    void take(String order) {
        List<String> words = List.of(order.split(" "));
        reportingHost = Integer.parseInt(words.getFirst());
        awaited = Set.copyOf(words.subList(1, words.size()));
    }

    /** Returns the listener of a connection to this port. */
    Exchanges.Listener at(int port) {
        return (exchange, moment) -> {
            if (awaited.isEmpty()) return;
            boolean isResponse = moment == Moment.RESPONSE_WRITTEN, isWritten = isResponse || moment == Moment.REQUEST_WRITTEN;
            boolean isRare = isWritten && awaited.contains(RARE)
                && rare.isRare(isResponse ? exchange.server : exchange.client, port + purposes.of(exchange, isResponse));
            if (isRare || awaited.contains(exchange.api.name + ":" + moment.ordinal()) || awaited.contains(ANY_API + ":" + moment.ordinal())) {
                stopAt("\"api\":\"" + exchange.api.name + "\",\"port\":" + port + ",\"is_rare\":" + isRare, moment, exchange.connection, exchange.client, exchange.server);
            }
        };
    }

    /** Returns the listener of a connection to ZooKeeper. It gets each frame, and whether the server has written it. */
    BiConsumer<ByteBuffer, Boolean> atZooKeeper(int connection, int client, int server) {
        ZooKeeperPurposes ofConnection = new ZooKeeperPurposes();
        int[] frames = new int[2];
        return (frame, isByServer) -> {
            boolean isFirst = frames[isByServer ? 1 : 0]++ == 0;
            if (!awaited.contains(RARE)) return;
            var sent = isByServer ? ofConnection.response(frame, isFirst) : ofConnection.request(frame, isFirst);
            if (rare.isRare(isByServer ? server : client, sent.type() + sent.purpose())) {
                stopAt("\"of_zookeeper\":\"" + sent.type() + "\"", isByServer ? Moment.RESPONSE_WRITTEN : Moment.REQUEST_WRITTEN, connection, client, server);
            }
        };
    }

    private void stopAt(String fields, Moment moment, int connection, int client, int server) {
        int write = moment == Moment.REQUEST_WRITTEN || moment == Moment.RESPONSE_WRITTEN ? Network.current().markTappedWrite() : -1;
        Driver.tell(Simulation.host(reportingHost), "{" + fields + ",\"moment\":" + moment.ordinal() + ",\"client\":" + client
            + ",\"server\":" + server + ",\"connection\":" + connection + ",\"write\":" + write + "}");
        Simulation.stopEarly();
    }
}
