package fencepost.kafka;

import com.fasterxml.jackson.databind.JsonNode;
import fencepost.kafka.Failure.Certainty;
import java.lang.reflect.InvocationTargetException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.OptionalLong;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BooleanSupplier;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.apache.kafka.clients.consumer.ConsumerGroupMetadata;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.RetriableException;
import org.apache.kafka.common.errors.TimeoutException;
import org.apache.kafka.common.errors.TopicAuthorizationException;
import org.apache.kafka.common.errors.WakeupException;

/**
 * A lane's consumer, with either group protocol. It reports its rebalances. Outside of the operation `poll`, its
 * partitions are paused, so that it can take part in its group without getting records.
 */
final class Member implements ConsumerRebalanceListener {
    private static final Duration POLL = Duration.ofMillis(500);
    private static final Duration JOIN_POLL = Duration.ofMillis(20);
    private static final Duration CLOSE = Duration.ofSeconds(1);
    private static final Duration CALLBACK_COMMIT = Duration.ofSeconds(1);
    /** The timeout of a close with options, as in `specification/java_calls.py`. */
    private static final Duration CHECKED_CLOSE = Duration.ofSeconds(5);
    /** A supervisor kills a process whose close has ignored that timeout. Otherwise its lane would never go on. */
    private static final Duration HUNG_CLOSE = CHECKED_CLOSE.plusMillis(500);

    private final Client client;
    /** The next offset of each partition that was polled since it was assigned. */
    private final Map<String, Long> positions = new TreeMap<>();
    /** Where the last records of each of these partitions began. */
    private final Map<String, Long> lastStarts = new HashMap<>();
    private KafkaConsumer<byte[], byte[]> consumer;
    private Map<String, Object> identity;
    private List<String> topics;
    private String name;
    /** Its member id in its last callback. */
    private String member;
    private boolean hasRegex;
    private boolean hasPattern;
    private String protocol;
    private boolean hasJoined;
    /** Whether it has got an assignment since it last changed its subscription. */
    private boolean isAssigned;
    private boolean wantsRecords;
    /** The partitions that stay paused although it wants records. */
    private List<TopicPartition> heldBack = List.of();
    private boolean commitsOnRevoke;
    /** Whether `wakeup` has ended a call of `poll` since the last `poll` operation began. */
    private boolean isWoken;
    /** An exception without an error code that was thrown between two operations. The next one reports it. */
    private Failure unreported;

    Member(Client client) {
        this.client = client;
    }

    boolean isSubscribed() {
        return topics != null;
    }

    /** Makes the consumer that the operation asks for, unless that is the current one. */
    private void open(Operation operation) throws Failure {
        if (unreported != null) {
            Failure failure = unreported;
            unreported = null;
            throw failure;
        }
        Map<String, Object> wanted = identityOf(operation);
        if (operation.has("restart") || !wanted.equals(identity)) close();
        if (consumer == null) {
            consumer = client.newConsumer(wanted);
            identity = wanted;
            name = client.newName();
            member = "";
        }
        commitsOnRevoke = operation.flag("commit_on_revoke");
        boolean wantsPattern = operation.flag("by_pattern");
        if (!operation.topics().equals(topics) || wantsPattern && !hasPattern) {
            boolean wantsRegex = operation.flag("by_regex") && usesConsumerProtocol(operation);
            // A consumer refuses to change between names and a pattern while it is subscribed.
            if (isSubscribed() && (wantsRegex != hasRegex || wantsPattern != hasPattern)) leave();
            topics = operation.topics();
            hasRegex = wantsRegex;
            hasPattern = wantsPattern;
            protocol = usesConsumerProtocol(operation) ? "consumer" : "classic";
            isAssigned = false;
            reportState("subscribed");
            // A member stays in its group, and gets no callback unless its partitions change.
            if (hasJoined) reportState("joined");
            if (hasRegex) {
                subscribeByRegex(String.join("|", topics));
            } else if (hasPattern) {
                consumer.subscribe(Pattern.compile(topics.stream().map(Pattern::quote).collect(Collectors.joining("|"))), this);
            } else {
                consumer.subscribe(topics, this);
            }
        }
    }

    private void leave() throws Failure {
        try {
            consumer.unsubscribe();
            reportState("left");
            topics = null;
            hasJoined = false;
        } catch (KafkaException failure) {
            close();
            throw new Failure(failure, Certainty.IN_DOUBT);
        }
    }

    private boolean usesConsumerProtocol(Operation operation) {
        JsonNode protocol = operation.has("protocol") ? operation.fields().get("protocol") : client.settings.get("consumer").path("group.protocol");
        return protocol.asText().equalsIgnoreCase("consumer");
    }

    /** Kafka 3.9 lacks this class, and the clients must compile with it. */
    private void subscribeByRegex(String regex) {
        try {
            Class<?> pattern = Class.forName("org.apache.kafka.clients.consumer.SubscriptionPattern");
            KafkaConsumer.class.getMethod("subscribe", pattern, ConsumerRebalanceListener.class)
                .invoke(consumer, pattern.getConstructor(String.class).newInstance(regex), this);
        } catch (ReflectiveOperationException missing) {
            throw new IllegalStateException("this release cannot send a regular expression", missing);
        }
    }

    /** Only a poll or a transaction says how it reads. The other operations take the consumer as it is. */
    private Map<String, Object> identityOf(Operation operation) {
        Map<String, Object> wanted = new HashMap<>(Map.of("group.id", operation.text("group")));
        if (operation.text("instance") != null) wanted.put("group.instance.id", operation.text("instance"));
        if (operation.has("protocol")) wanted.put("group.protocol", operation.text("protocol"));
        if (operation.has("auto_commit")) wanted.put("enable.auto.commit", operation.flag("auto_commit"));
        // A pipeline's offsets must commit or abort with its outputs, and it must read all its input.
        if (operation.text("output") != null) wanted.putAll(Map.of("enable.auto.commit", false, "auto.offset.reset", "earliest"));
        if (operation.has("assignor")) {
            wanted.put(usesConsumerProtocol(operation) ? "group.remote.assignor" : "partition.assignment.strategy", operation.text("assignor"));
        }
        boolean reads = operation.f().equals("poll") || operation.f().equals("txn");
        Object level = reads || identity == null ? operation.text("isolation_level") : identity.get("isolation.level");
        if (level != null) wanted.put("isolation.level", level);
        return wanted;
    }

    /** Closes the consumer. It leaves its group, unless it is a static member. */
    void close() {
        try {
            if (consumer != null) consumer.close(CLOSE);
        } catch (KafkaException ignored) {
            // Its threads and connections end all the same.
        }
        if (consumer != null) reportState("closed");
        consumer = null;
        hasJoined = false;
        identity = null;
        topics = null;
        positions.clear();
    }

    /** Releases before 4.1 lack CloseOptions, and the clients must compile with them. */
    private void closeWith(String membership) throws Failure {
        AtomicBoolean isOver = new AtomicBoolean();
        new Thread(() -> {
            LockSupport.parkNanos(HUNG_CLOSE.toNanos());
            if (!isOver.get()) client.crash();
        }, "supervisor").start();
        try {
            Class<?> options = Class.forName("org.apache.kafka.clients.consumer.CloseOptions");
            Class<?> operations = Class.forName(options.getName() + "$GroupMembershipOperation");
            Object operation = operations.getField(membership.equals("leave") ? "LEAVE_GROUP" : "REMAIN_IN_GROUP").get(null);
            Object chosen = options.getMethod("timeout", Duration.class).invoke(null, CHECKED_CLOSE);
            options.getMethod("withGroupMembershipOperation", operations).invoke(chosen, operation);
            KafkaConsumer.class.getMethod("close", options).invoke(consumer, chosen);
        } catch (InvocationTargetException failure) {
            throw new Failure(failure.getCause(), Certainty.IN_DOUBT);
        } catch (ReflectiveOperationException missing) {
            throw new IllegalStateException("this release has no CloseOptions", missing);
        } finally {
            isOver.set(true);
            close();
        }
    }

    // --- rebalances ---

    @Override
    public void onPartitionsAssigned(Collection<TopicPartition> partitions) {
        if (!wantsRecords || !heldBack.isEmpty()) pauseUnwanted();
        isAssigned = true;
        report("assigned", partitions, Map.of());
        if (!hasJoined) reportState("joined");
        hasJoined = true;
    }

    @Override
    public void onPartitionsRevoked(Collection<TopicPartition> partitions) {
        Map<String, Long> offsets = new TreeMap<>(positions);
        offsets.keySet().retainAll(namesOf(partitions));
        report("revoked", partitions, commitsOnRevoke && !offsets.isEmpty() ? Map.of("committed", commitInCallback(offsets)) : Map.of());
    }

    /** Returns whether the commit has succeeded. It is no operation of the history, which has its requests. */
    private boolean commitInCallback(Map<String, Long> offsets) {
        try {
            consumer.commitSync(withOffsets(offsets), CALLBACK_COMMIT);
            return true;
        } catch (KafkaException failure) {
            isWoken |= failure instanceof WakeupException;
            return false;
        }
    }

    @Override
    public void onPartitionsLost(Collection<TopicPartition> partitions) {
        hasJoined = isAssigned = false;
        report("lost", partitions, Map.of());
        reportState("joining");
    }

    private void report(String how, Collection<TopicPartition> partitions, Map<String, Object> further) {
        List<String> names = namesOf(partitions);
        names.forEach(positions::remove);
        member = membership().memberId();
        Map<String, Object> value = Messages.fields("consumer", name, "member", member, "how", how, "partitions", names);
        value.putAll(further);
        observe("consumer-rebalanced", value);
    }

    private void reportState(String state) {
        List<String> subscribed = isSubscribed() ? topics : List.of();
        observe("consumer-state", Messages.fields(
            "consumer", name, "member", member, "protocol", protocol, "topics", subscribed, "by_regex", hasRegex,
            "by_pattern", hasPattern, "state", state));
    }

    private void observe(String f, Map<String, Object> value) {
        Messages.tell(client.host, Messages.fields("kind", "observed", "f", f, "group", identity.get("group.id"), "value", value));
    }

    ConsumerGroupMetadata membership() {
        return consumer.groupMetadata();
    }

    /** Polls for this long without getting records. */
    void takePart(Duration time) throws InterruptedException {
        try {
            fetch(time);
        } catch (Failure failure) {
            if (failure.error.endsWith("Exception")) unreported = failure;
            Thread.sleep(time);
        }
    }

    private ConsumerRecords<byte[], byte[]> fetch(Duration time) throws Failure {
        try {
            pauseUnwanted();
            ConsumerRecords<byte[], byte[]> records;
            try {
                records = consumer.poll(time);
            } catch (IllegalStateException failure) { // also at a response that it cannot use, which is the cluster's fault
                throw new KafkaException(failure);
            }
            if (!wantsRecords && !records.isEmpty()) throw new IllegalStateException("a paused partition has returned records");
            return records;
        } catch (WakeupException woken) {
            isWoken = true;
            return ConsumerRecords.empty();
        } catch (KafkaException failure) {
            if (!(failure instanceof RetriableException)) close();
            throw new Failure(failure, Certainty.IN_DOUBT);
        }
    }

    private void pauseUnwanted() {
        setPaused(true);
        if (wantsRecords) setPaused(false);
    }

    /** Pauses the partitions whose records it does not want, or resumes the others. */
    private void setPaused(boolean isPaused) {
        while (true) {
            Set<TopicPartition> paused = consumer.paused();
            List<TopicPartition> others = consumer.assignment().stream()
                .filter(partition -> paused.contains(partition) != isPaused && (!wantsRecords || heldBack.contains(partition)) == isPaused).toList();
            try {
                if (others.isEmpty()) return;
                if (isPaused) {
                    consumer.pause(others);
                } else {
                    consumer.resume(others);
                }
                return;
            } catch (IllegalStateException failure) {
                requireUnassigned(others, failure);
            }
        }
    }

    /** With KIP-848, another thread takes partitions away while the consumer handles a call about them. */
    private void requireUnassigned(List<TopicPartition> partitions, IllegalStateException failure) {
        if (consumer.assignment().containsAll(partitions)) throw failure;
    }

    private void await(BooleanSupplier isDone) throws Failure {
        long deadlineUs = Lane.nowUs() + client.patience.toMillis() * 1_000;
        while (!isDone.getAsBoolean()) {
            if (Lane.nowUs() > deadlineUs) throw new Failure(Failure.TIMED_OUT, Certainty.IN_DOUBT);
            fetch(JOIN_POLL);
        }
    }

    // --- operations ---

    Map<String, Object> subscribe(Operation operation) throws Failure {
        open(operation);
        await(() -> isAssigned);
        return Messages.fields("assignment", namesOf(consumer.assignment()), "member", membership().memberId());
    }

    Map<String, Object> unsubscribe(Operation operation) throws Failure {
        if (operation.flag("keep")) {
            leave();
        } else if (operation.has("membership")) {
            closeWith(operation.text("membership"));
        } else {
            close();
        }
        return Map.of();
    }

    Map<String, Object> poll(Operation operation) throws Failure {
        isWoken = false;
        Map<String, List<List<Object>>> records = records(operation);
        Map<String, Object> completion = Messages.fields("records", records, "consumer", name);
        if (isWoken) completion.put("is_woken", true);
        if (operation.flag("current_lag")) completion.put("lags", lags());
        return completion;
    }

    /** Returns the lag of each assigned partition, or null where the consumer does not know it. */
    private Map<String, Long> lags() {
        Map<String, Long> lags = new TreeMap<>();
        for (String partition : namesOf(consumer.assignment())) {
            try {
                OptionalLong lag = consumer.currentLag(Operation.partitionNamed(partition));
                lags.put(partition, lag.isPresent() ? lag.getAsLong() : null);
            } catch (IllegalStateException failure) {
                requireUnassigned(List.of(Operation.partitionNamed(partition)), failure);
            } catch (KafkaException _) { // The poll's records must reach the history all the same.
                lags.put(partition, null);
            }
        }
        return lags;
    }

    /** Moves the position in each partition that it has read since the assignment, until a leader does not answer. */
    private void seek(String to) throws Failure {
        for (String partition : List.copyOf(positions.keySet())) {
            try {
                if (!seek(partition, to)) return;
            } catch (IllegalStateException failure) {
                requireUnassigned(List.of(Operation.partitionNamed(partition)), failure);
            } catch (KafkaException failure) { // The position is unknown, so the consumer cannot go on.
                close();
                throw new Failure(failure, Certainty.IN_DOUBT);
            }
        }
    }

    /** Returns whether the new position is known. Otherwise the consumer returns to its old one, so that the history has each. */
    private boolean seek(String partition, String to) {
        TopicPartition sought = Operation.partitionNamed(partition);
        long former = positions.get(partition);
        switch (to) {
            case "beginning" -> consumer.seekToBeginning(List.of(sought));
            case "end" -> consumer.seekToEnd(List.of(sought));
            default -> consumer.seek(sought, lastStarts.get(partition));
        }
        try {
            // For a seek back, the offset is the one that was asked for, so that the next poll checks the call.
            long offset = to.equals("back") ? lastStarts.get(partition) : consumer.position(sought, POLL);
            positions.put(partition, offset);
            observe("consumer-sought", Messages.fields(
                "consumer", name, "member", member, "partition", partition, "where", to, "former", former, "offset", offset));
            return true;
        } catch (TimeoutException _) {
            consumer.seek(sought, former);
            return false;
        }
    }

    /**
     * Polls while another thread calls `wakeup`. A wakeup that comes after the poll would end the next one, so an extra poll
     * consumes that wakeup.
     */
    private ConsumerRecords<byte[], byte[]> fetchUntilWoken(long wakeupUs) throws Failure {
        KafkaConsumer<byte[], byte[]> polling = consumer;
        AtomicBoolean isOver = new AtomicBoolean();
        new Thread(() -> {
            LockSupport.parkNanos(wakeupUs * 1_000);
            if (!isOver.getAndSet(true)) polling.wakeup();
        }, "waker").start();
        ConsumerRecords<byte[], byte[]> polled = fetch(POLL);
        if (isOver.getAndSet(true) && !isWoken) {
            wantsRecords = false;
            fetch(JOIN_POLL);
            isWoken = false;
        }
        return polled;
    }

    /**
     * Polls once, and returns [offset, id] of the records by partition. With `awaited`, it joins its group first. After a new
     * subscription, a member polls at once, as an application does.
     */
    Map<String, List<List<Object>>> records(Operation operation) throws Failure {
        open(operation);
        if (operation.has("awaited")) await(() -> hasJoined);
        if (operation.has("seek")) seek(operation.text("seek"));
        ConsumerRecords<byte[], byte[]> polled;
        try {
            heldBack = operation.partitions("paused");
            wantsRecords = true;
            polled = operation.has("wakeup_us") ? fetchUntilWoken(operation.number("wakeup_us", 0)) : fetch(POLL);
        } finally {
            wantsRecords = false;
        }
        Map<String, List<List<Object>>> records = new TreeMap<>();
        for (TopicPartition partition : polled.partitions()) {
            records.put(partition.toString(), polled.records(partition).stream().map(Values::entryOf).toList());
            positions.put(partition.toString(), polled.records(partition).getLast().offset() + 1);
            lastStarts.put(partition.toString(), polled.records(partition).getFirst().offset());
        }
        return records;
    }

    /** Makes later polls begin at this offset again, unless the partition was given up meanwhile. */
    void rewind(String partition, long offset) {
        if (!positions.containsKey(partition)) return;
        try {
            consumer.seek(Operation.partitionNamed(partition), positions.merge(partition, offset, Math::min));
        } catch (IllegalStateException failure) {
            requireUnassigned(List.of(Operation.partitionNamed(partition)), failure);
        }
    }

    /** Returns the fields of a commit's invocation, or null if there is nothing to commit. */
    Map<String, Object> nextCommit(Operation operation) {
        if (positions.isEmpty() || !operation.text("group").equals(identity.get("group.id"))) return null;
        return Messages.fields("offsets", new TreeMap<>(positions), "member", membership().memberId(), "generation", membership().generationId());
    }

    Map<String, Object> commit() throws Failure {
        return commit(client, consumer, positions);
    }

    /** Commits with `commitAsync`, which the consumer does not retry, and waits until the callback has run. */
    Map<String, Object> commitAsynchronously() throws Failure {
        List<Exception> outcomes = new ArrayList<>();
        consumer.commitAsync(withOffsets(positions), (offsets, failure) -> outcomes.add(failure));
        await(() -> !outcomes.isEmpty());
        if (outcomes.getFirst() != null) throw new Failure(outcomes.getFirst(), Certainty.IN_DOUBT);
        return Map.of();
    }

    static Map<String, Object> commit(Client client, KafkaConsumer<byte[], byte[]> consumer, Map<String, Long> offsets) throws Failure {
        long beganUs = Lane.nowUs();
        try {
            consumer.commitSync(withOffsets(offsets));
            return Map.of();
        } catch (KafkaException failure) {
            // The consumer retries by itself, but only after its backoff, less a fifth for jitter.
            long backoffUs = client.settings.get("consumer").get("retry.backoff.ms").asLong() * 1_000;
            boolean isRetried = Lane.nowUs() - beganUs >= backoffUs / 2;
            // The coordinator stores the offsets of the topics that are allowed.
            boolean isPartial = failure instanceof TopicAuthorizationException denied
                && offsets.keySet().stream().anyMatch(one -> !denied.unauthorizedTopics().contains(Operation.partitionNamed(one).topic()));
            throw new Failure(failure, isRetried || isPartial ? Certainty.IN_DOUBT : Certainty.ONE_ATTEMPT);
        }
    }

    static Map<TopicPartition, OffsetAndMetadata> withOffsets(Map<String, Long> offsets) {
        Map<TopicPartition, OffsetAndMetadata> converted = new LinkedHashMap<>();
        offsets.forEach((partition, offset) -> converted.put(Operation.partitionNamed(partition), new OffsetAndMetadata(offset)));
        return converted;
    }

    static List<String> namesOf(Collection<TopicPartition> partitions) {
        return partitions.stream().map(TopicPartition::toString).sorted().toList();
    }
}
