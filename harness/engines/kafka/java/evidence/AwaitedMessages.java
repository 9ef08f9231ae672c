package fencepost.kafka;

import fencepost.core.Simulation;
import fencepost.kafka.Exchanges.Moment;
import fencepost.launcher.Driver;
import fencepost.network.Network;
import java.util.List;
import java.util.Set;

/** Stops the JVM at the messages for which a fault waits. `points.py` describes its order and its reports. */
final class AwaitedMessages {
    private static final String ANY_API = "*";

    private int reportingHost;
    /** Each is an API's name and the number of a moment, such as "Produce:0". */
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
            if (!awaited.contains(exchange.api.name + ":" + moment.ordinal()) && !awaited.contains(ANY_API + ":" + moment.ordinal())) return;
            int write = moment == Moment.REQUEST_WRITTEN || moment == Moment.RESPONSE_WRITTEN ? Network.current().markTappedWrite() : -1;
            Driver.tell(Simulation.host(reportingHost), "{\"api\":\"" + exchange.api.name + "\",\"moment\":" + moment.ordinal()
                + ",\"client\":" + exchange.client + ",\"server\":" + exchange.server + ",\"port\":" + port
                + ",\"connection\":" + exchange.connection + ",\"write\":" + write + "}");
            Simulation.stopEarly();
        };
    }
}
