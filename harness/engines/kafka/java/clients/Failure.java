package fencepost.kafka;

import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import org.apache.kafka.clients.consumer.CommitFailedException;
import org.apache.kafka.common.config.ConfigException;
import org.apache.kafka.common.errors.ApiException;
import org.apache.kafka.common.errors.DisconnectException;
import org.apache.kafka.common.errors.NetworkException;
import org.apache.kafka.common.errors.TimeoutException;
import org.apache.kafka.common.protocol.Errors;

/** An operation has failed, or its outcome is unknown. Fencepost decides which, from the error and the certainty. */
final class Failure extends Exception {
    enum Certainty {
        NEVER_SENT,
        /** There was one attempt, so its error tells whether it may have had an effect. */
        ONE_ATTEMPT,
        IN_DOUBT
    }

    static final String TIMED_OUT = "TIMED_OUT";

    final String error;
    final Certainty certainty;

    Failure(String error, Certainty certainty) {
        super(error, null, false, false);
        this.error = error;
        this.certainty = certainty;
    }

    Failure(Throwable cause, Certainty certainty) {
        this(nameOf(cause), certainty);
    }

    /** Returns Kafka's name of the innermost error. Those on the client's side get the names of the simulated clients. */
    static String nameOf(Throwable failure) {
        if (failure instanceof ConfigException refused) throw refused; // not the cluster's fault, and it ends the client
        boolean isWrapper = !(failure instanceof ApiException) || failure instanceof TimeoutException;
        if (isWrapper && failure.getCause() != null) return nameOf(failure.getCause());
        return switch (failure) {
            case TimeoutException _ -> TIMED_OUT;
            case DisconnectException _, NetworkException _ -> "DISCONNECTED";
            case CommitFailedException _ -> Errors.UNKNOWN_MEMBER_ID.name();
            case ApiException _ -> Errors.forException(failure).name();
            default -> failure.getClass().getSimpleName();
        };
    }

    /** Waits for the result of one attempt. */
    static <T> T await(Future<T> result) throws Failure, InterruptedException {
        try {
            return result.get();
        } catch (ExecutionException failure) {
            throw new Failure(failure, Certainty.ONE_ATTEMPT);
        }
    }
}
