package fencepost.kafka;

import fencepost.network.WireTap;
import java.nio.ByteBuffer;
import java.util.ArrayDeque;
import java.util.List;
import java.util.function.Function;

/** Follows a connection that speaks Kafka's protocol, and pairs each response with its request. */
final class Exchanges {
    /** The moments of an exchange, in their order. A message counts as written or read with its last byte. */
    enum Moment { REQUEST_WRITTEN, REQUEST_READ, RESPONSE_WRITTEN, RESPONSE_READ }

    interface Listener {
        void reached(Exchange exchange, Moment moment);
    }

    private final Function<ByteBuffer, Exchange> newExchange;
    private final List<Listener> listeners;
    private final ArrayDeque<Exchange> unanswered = new ArrayDeque<>();

    Exchanges(Function<ByteBuffer, Exchange> newExchange, List<Listener> listeners) {
        this.newExchange = newExchange;
        this.listeners = listeners;
    }

    WireTap.Conversation conversation() {
        return new FramedConversation(this::requestWritten, this::responseWritten);
    }

    private Runnable requestWritten(ByteBuffer frame) {
        Exchange exchange = newExchange.apply(frame);
        unanswered.add(exchange);
        tell(exchange, Moment.REQUEST_WRITTEN);
        return () -> tell(exchange, Moment.REQUEST_READ);
    }

    private Runnable responseWritten(ByteBuffer frame) {
        // A produce with acks=0 gets no response.
        while (unanswered.element().correlationId != frame.getInt(0)) unanswered.remove();
        Exchange exchange = unanswered.remove();
        exchange.answer(frame);
        tell(exchange, Moment.RESPONSE_WRITTEN);
        return () -> tell(exchange, Moment.RESPONSE_READ);
    }

    private void tell(Exchange exchange, Moment moment) {
        for (Listener listener : listeners) listener.reached(exchange, moment);
    }
}
