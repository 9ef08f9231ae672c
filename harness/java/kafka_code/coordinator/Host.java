package fencepost.coordinator;

import com.fasterxml.jackson.databind.JsonNode;
import fencepost.bridge.*;
import java.util.*;
import java.util.concurrent.*;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.utils.Time;

/** The simulated broker as its coordinator sees it: the clocks, and the effects of the command that is running. */
final class Host {
    long nowUs, wallUs;
    Random random = new Random(0);
    final Time time = Reflection.implementation(Time.class, (method, _) -> switch (method.getName()) {
        case "milliseconds" -> wallUs / 1000;
        case "nanoseconds" -> nowUs * 1000;
        case "hiResClockMs" -> nowUs / 1000;
        default -> throw new NoSuchMethodError("Time." + method.getName());
    });

    private List<Object> effects = new ArrayList<>();
    private Throwable fault;
    private boolean isAbandoned;

    void tell(Object... effect) {
        effects.add(Messages.plain(effect));
    }

    /** Notes an exception, unless it is one of Kafka's ordinary ways to refuse something. */
    void note(Throwable e) {
        Throwable cause = e instanceof CompletionException && e.getCause() != null ? e.getCause() : e;
        boolean isOrdinary = cause instanceof RejectedExecutionException || Errors.forException(cause) != Errors.UNKNOWN_SERVER_ERROR;
        if (fault == null && !isOrdinary) fault = cause;
    }

    /** Returns the simulation's reply, or null if it no longer follows this coordinator. */
    JsonNode ask(Object... question) {
        JsonNode reply = isAbandoned ? null : Bridge.askBack(answer("waits", Messages.plain(question)));
        isAbandoned = reply == null || reply.isNull();
        return isAbandoned ? null : reply;
    }

    /** Returns the effects since the last answer, with one more field. */
    Map<String, Object> answer(String field, Object value) {
        if (fault instanceof LinkageError misfit) throw misfit;
        Map<String, Object> answer = fault == null ? new TreeMap<>() : Bridge.described(fault, "fencepost.");
        answer.put("effects", effects);
        answer.put(field, value);
        effects = new ArrayList<>();
        fault = null;
        return answer;
    }
}
