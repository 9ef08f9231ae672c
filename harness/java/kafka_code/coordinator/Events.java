package fencepost.coordinator;

import fencepost.bridge.Reflection;
import java.util.*;
import java.util.concurrent.*;
import org.apache.kafka.coordinator.common.runtime.*;

/** The queue of the runtime's events, without threads. It notes the exceptions that the runtime would only log. */
final class Events {
    final CoordinatorEventProcessor processor = Reflection.implementation(CoordinatorEventProcessor.class,
        (method, arguments) -> add((CoordinatorEvent) arguments[0], method.getName().equals("enqueueFirst")));

    private final Deque<CoordinatorEvent> queue = new ArrayDeque<>();
    private final Host host;
    private Map<CoordinatorEvent, Object> hiddenFutures;

    Events(Host host) {
        this.host = host;
    }

    /** Returns the next event, or null. */
    CoordinatorEvent next() {
        return queue.poll();
    }

    /** Makes a call that would block until its writes are committed. It sees them as complete, and they run afterwards. */
    void withoutWaiting(Callable<?> call) throws Exception {
        hiddenFutures = new IdentityHashMap<>();
        call.call();
        for (var hidden : hiddenFutures.entrySet()) Releases.set(hidden.getKey(), "future", hidden.getValue());
        hiddenFutures = null;
    }

    private Object add(CoordinatorEvent event, boolean isFirst) throws Exception {
        if (event.getClass().getSimpleName().equals("CoordinatorInternalEvent")) {
            Releases.set(event, "op", watched(Releases.get(event, "op")));
        } else {
            CompletableFuture<?> future = Releases.get(event, "future");
            future.whenComplete((_, failure) -> { if (failure != null) host.note(failure); });
            if (hiddenFutures != null) {
                hiddenFutures.put(event, future);
                Releases.set(event, "future", CompletableFuture.completedFuture(null));
            }
        }
        if (isFirst) queue.addFirst(event);
        else queue.addLast(event);
        return null;
    }

    private Runnable watched(Runnable operation) {
        return () -> {
            try {
                operation.run();
            } catch (RuntimeException | LinkageError e) {
                host.note(e);
                throw e;
            }
        };
    }
}
