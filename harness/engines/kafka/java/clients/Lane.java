package fencepost.kafka;

import fencepost.core.Simulation;
import fencepost.kafka.Failure.Certainty;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.function.Supplier;
import org.apache.kafka.common.KafkaException;

/** A thread of a client. It runs its operations one at a time, and reports each invocation and completion. */
final class Lane {
    /** What an operation does after its invocation. It returns the fields that its completion adds. */
    interface Request {
        Map<String, Object> send() throws Failure, InterruptedException;
    }

    /** Runs some kinds of operation, with classes that not every release has. */
    interface Part {
        void run(Operation operation) throws InterruptedException;
    }

    private static final Duration IDLE_POLL = Duration.ofMillis(100);

    final Client client;
    /** Its consumer, its second one, and that of a pipeline's worker. */
    private final List<Member> members;
    private final OutsideCommits outsideCommits;
    private final int number;
    private final String recordPrefix;
    private final BlockingQueue<Operation> queue = new LinkedBlockingQueue<>();
    private final Transactions transactions;
    private Part shareMember;
    private Operation current;
    /** Makes the completion of the open invocation, in case the process dies. Null if there is none. */
    private Supplier<Map<String, Object>> ifKilled;
    private int records;

    private Lane(Client client, int number, int process) {
        this.client = client;
        this.number = number;
        this.recordPrefix = "p" + process + "-";
        this.members = List.of(new Member(client), new Member(client), new Member(client));
        this.outsideCommits = new OutsideCommits(client);
        this.transactions = new Transactions(this);
    }

    /** `process` is the lane's process id in the history, which makes the ids of its records unique. */
    static Lane start(Client client, int number, int process) {
        Lane lane = new Lane(client, number, process);
        client.process.atDeath(() -> {
            if (lane.ifKilled != null) lane.complete(lane.ifKilled.get());
        });
        new Thread(lane::serve, "lane-" + number).start();
        return lane;
    }

    void take(List<Operation> operations) {
        queue.addAll(operations);
    }

    private void serve() {
        try {
            while (true) {
                while (queue.isEmpty() && takePart(IDLE_POLL)) { }
                current = queue.take();
                waitUntil(current.number("at_us", 0));
                if (nowUs() <= current.number("latest_us", Long.MAX_VALUE)) perform(current);
                if (queue.isEmpty()) Messages.tell(client.host, Messages.fields("kind", "idle", "lane", number));
            }
        } catch (Throwable unexpected) {
            unexpected.printStackTrace();
            Throwable cause = unexpected;
            while (cause.getCause() != null) cause = cause.getCause();
            Messages.tell(client.host, Messages.fields("kind", "failed", "why", cause.toString()));
        }
    }

    /** As a simulated one does, a consumer stays in its group between its operations. */
    private void waitUntil(long timeUs) throws InterruptedException {
        while (nowUs() < timeUs) {
            Duration left = Duration.ofMillis(Math.ceilDiv(timeUs - nowUs(), 1_000));
            if (!takePart(left.compareTo(IDLE_POLL) < 0 ? left : IDLE_POLL)) Thread.sleep(left);
        }
    }

    /** Lets its subscribed consumers poll for this long. Returns whether it has any. */
    private boolean takePart(Duration time) throws InterruptedException {
        List<Member> subscribed = members.stream().filter(Member::isSubscribed).toList();
        for (Member member : subscribed) member.takePart(Duration.ofMillis(Math.ceilDiv(time.toMillis(), subscribed.size())));
        return !subscribed.isEmpty();
    }

    Member memberOf(Operation operation) {
        return members.get(operation.text("output") != null ? 2 : operation.flag("second_consumer") ? 1 : 0);
    }

    static long nowUs() {
        return Simulation.nowNs() / 1_000;
    }

    private void perform(Operation operation) throws InterruptedException {
        Member member = memberOf(operation);
        if ("crash".equals(operation.text("restart")) && member.isSubscribed()) client.crash();
        switch (operation.f()) {
            case "produce" -> Writes.produce(this, operation);
            case "poll" -> record(Map.of(), () -> member.poll(operation));
            case "subscribe" -> record(Map.of(), () -> member.subscribe(operation));
            case "unsubscribe" -> {
                if (member.isSubscribed()) record(Map.of(), () -> member.unsubscribe(operation));
            }
            case "commit-offsets" -> {
                if (!operation.list("offsets").isEmpty()) {
                    outsideCommits.commit(this, operation);
                } else if (member.nextCommit(operation) instanceof Map<String, Object> commit) {
                    record(commit, operation.flag("asynchronous") ? member::commitAsynchronously : member::commit);
                }
            }
            case "init-transactions", "txn" -> transactions.run(operation);
            case "share-poll", "share-acknowledge", "share-close", "alter-share-offsets" -> shareMember().run(operation);
            case "final-read" -> record(Map.of(), () -> FinalRead.of(client, operation));
            default -> record(Map.of(), () -> Administration.send(client, operation));
        }
        if (operation.has("busy_us")) Thread.sleep(Duration.ofNanos(operation.number("busy_us", 0) * 1_000));
    }

    private Part shareMember() {
        try {
            if (shareMember == null) shareMember = (Part) Class.forName("fencepost.kafka.ShareMember").getDeclaredConstructor(Lane.class).newInstance(this);
            return shareMember;
        } catch (ReflectiveOperationException missing) {
            throw new IllegalStateException("this release has no share consumer", missing);
        }
    }

    /** Reports the invocation of the current operation with these further fields, sends it, and reports its end. */
    void record(Map<String, Object> value, Request request) throws InterruptedException {
        record(current.f(), value, request);
    }

    /** The same for a part of the current operation, which the history has as an operation of the kind `f`. */
    void record(String f, Map<String, Object> value, Request request) throws InterruptedException {
        invoke(f, value, () -> failed(new Failure("CRASHED", Certainty.IN_DOUBT)));
        try {
            complete(Messages.fields("value", request.send()));
        } catch (Failure failure) {
            complete(failed(failure));
        } catch (KafkaException failure) {
            complete(failed(new Failure(failure, Certainty.IN_DOUBT)));
        }
    }

    private static Map<String, Object> failed(Failure failure) {
        return Messages.fields("error", failure.error, "certainty", failure.certainty.name());
    }

    void invoke(String f, Map<String, Object> value, Supplier<Map<String, Object>> completionIfKilled) {
        ifKilled = completionIfKilled;
        long position = current.number("position", 0);
        Messages.tell(client.host, Messages.fields("kind", "invoked", "lane", number, "position", position, "f", f, "value", value));
    }

    void complete(Map<String, Object> completion) {
        ifKilled = null;
        completion.put("kind", "completed");
        completion.put("lane", number);
        Messages.tell(client.host, completion);
    }

    /** Returns a record id that is unique in the run. */
    String newRecord() {
        return recordPrefix + records++;
    }
}
