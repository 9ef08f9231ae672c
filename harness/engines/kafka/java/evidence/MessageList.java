package fencepost.kafka;

import fencepost.core.Simulation;
import fencepost.kafka.Exchanges.Moment;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;

/** Lists every request and response with all its fields, for a reader. `message_list.py` gives its orders. */
final class MessageList implements Exchanges.Listener {
    static final String ORDER = "message-list ";

    private final MessageText text = new MessageText();
    /** Null unless the messages are wanted. */
    private StringBuilder lines;

    /** The order is `begin`, or the file to which the list is added. An upgrade has a tap for each release. */
    void take(String order) {
        if (order.equals("begin")) {
            lines = new StringBuilder();
            return;
        }
        try {
            Files.writeString(Path.of(order), lines, StandardOpenOption.CREATE, StandardOpenOption.APPEND);
        } catch (IOException failure) {
            Simulation.escape("the messages cannot be written: " + failure);
        }
    }

    @Override
    public void reached(Exchange exchange, Moment moment) {
        if (lines == null) return;
        if (moment == Moment.REQUEST_WRITTEN) {
            add(exchange.client, exchange.server, exchange.api.name + "Request" + text.of(exchange.request()));
        } else if (moment == Moment.RESPONSE_WRITTEN) {
            add(exchange.server, exchange.client, exchange.api.name + "Response" + text.of(exchange.response()));
        }
    }

    private void add(int sender, int receiver, String words) {
        lines.append(Simulation.nowNs() / 1_000).append('\t').append(sender).append('\t').append(receiver).append('\t').append(words).append('\n');
    }
}
