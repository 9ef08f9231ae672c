package fencepost.kafka;

import fencepost.core.Simulation;
import fencepost.kafka.Exchanges.Moment;
import fencepost.launcher.Driver;
import fencepost.network.Network;
import fencepost.network.WireTap;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.Set;
import java.util.function.BiConsumer;
import java.util.function.Function;

/** Reports the messages between all nodes. `evidence/messages.py` describes its argument and its reports. */
public final class EvidenceTap implements WireTap {
    /** Fencepost's observer begins a connection to ZooKeeper with four letters, which would be a very large size. */
    private static final int FIRST_OWN_HOST = 65_000;

    private final int reportingHost;
    private final List<Integer> kafkaPorts;
    private final int zookeeperPort;
    private final Set<String> apis;
    private final MessageJson json;
    private final AwaitedMessages awaited = new AwaitedMessages();
    private final MessageList messages = new MessageList();

    public EvidenceTap(String argument) {
        String[] parts = argument.split(";");
        reportingHost = Integer.parseInt(parts[0]);
        kafkaPorts = List.of(parts[1].split(",")).stream().map(Integer::valueOf).toList();
        zookeeperPort = Integer.parseInt(parts[2]);
        apis = Set.of(parts[3].split(","));
        json = new MessageJson(Set.of(parts[4].split(",")));
    }

    @Override
    public Conversation connected(int client, int server, int port) {
        int connection = ++Network.current().tappedConnections;
        if (kafkaPorts.contains(port)) {
            List<Exchanges.Listener> listeners = List.of(this::report, awaited.at(port), messages);
            return new Exchanges(frame -> new Exchange(++Network.current().tappedExchanges, connection, client, server, frame), listeners).conversation();
        }
        return port == zookeeperPort && client < FIRST_OWN_HOST ? toZooKeeper(connection, client, server) : null;
    }

    @Override
    public void take(String text) {
        if (text.startsWith(MessageList.ORDER)) {
            messages.take(text.substring(MessageList.ORDER.length()));
        } else {
            awaited.take(text);
        }
    }

    private void report(Exchange exchange, Moment moment) {
        if (!apis.contains(exchange.api.name)) return;
        StringBuilder text = new StringBuilder("[").append(moment.ordinal()).append(',').append(exchange.number);
        if (moment == Moment.REQUEST_WRITTEN) {
            json.write(text.append(','), List.of(exchange.api.name, exchange.connection, exchange.client, exchange.server, exchange.request(), exchange.version));
        } else if (moment == Moment.RESPONSE_WRITTEN) {
            json.write(text.append(','), exchange.response());
        }
        tell(text.append(']'));
    }

    private Conversation toZooKeeper(int connection, int client, int server) {
        BiConsumer<ByteBuffer, Boolean> points = awaited.atZooKeeper(connection, client, server);
        Function<Boolean, Function<ByteBuffer, Runnable>> direction = isByServer -> frame -> {
            reportFrame(frame.duplicate(), connection, client, server, isByServer);
            points.accept(frame, isByServer);
            return null;
        };
        return new FramedConversation(direction.apply(false), direction.apply(true));
    }

    private void reportFrame(ByteBuffer frame, int connection, int client, int server, boolean isByServer) {
        byte[] bytes = new byte[frame.remaining()];
        frame.get(bytes);
        StringBuilder text = new StringBuilder("[").append(Moment.values().length).append(',').append(connection).append(',');
        json.write(text, List.of(client, server, isByServer, bytes));
        tell(text.append(']'));
    }

    private void tell(StringBuilder text) {
        Driver.tell(Simulation.host(reportingHost), text.toString());
    }
}
