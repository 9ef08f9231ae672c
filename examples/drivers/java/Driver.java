// A driver for Kafka's Java client. In examples/drivers (-Dkafka.version=3.9.1 chooses another version):
//
//   mvn -q -f java dependency:copy-dependencies && javac -cp 'java/target/dependency/*' -d java/target java/Driver.java
//   fencepost client -- java -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -cp 'java/target:java/target/dependency/*' Driver

import com.google.gson.Gson;
import com.google.gson.JsonObject;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.apache.kafka.clients.consumer.ConsumerGroupMetadata;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.CooperativeStickyAssignor;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.Callback;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.TimeoutException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

public class Driver {
    static class NewRecord {
        int partition, size;
    }

    static class Step {
        List<NewRecord> records;
        boolean wait, commit;
        long pause_ms, deadline_ms, cancel_ms;
        String commit_with;
    }

    static class Job {
        String role, output;
        List<String> inputs, calls;
        boolean cooperative, defaults;
        long close_after_ms, close_timeout_ms, unused_ms;
        JsonObject producer, consumer;
        Map<String, String> properties;
        List<Step> steps;
    }

    /** A pipeline gives up after so many errors with the same records. */
    static final int ATTEMPTS = 3;
    /** The settings that a job with `defaults` leaves to the library. */
    static final List<String> TUNING = List.of(
        "linger.ms", "compression.type", "delivery.timeout.ms", "max.partition.fetch.bytes", "auto.commit.interval.ms");
    static final List<String> DEFECTS = List.of(
        "AssertionError", "ArithmeticException", "ArrayIndexOutOfBoundsException", "ClassCastException",
        "ConcurrentModificationException", "IndexOutOfBoundsException", "NoSuchElementException",
        "NullPointerException", "StackOverflowError");
    static final Gson JSON = new Gson();
    static final Job JOB = JSON.fromJson(System.getenv("FENCEPOST_JOB"), Job.class);
    static final long STARTED = System.currentTimeMillis() % 10_000_000;
    static int names, steps;

    public static void main(String[] arguments) throws IOException, InterruptedException {
        Properties build = new Properties();
        build.load(KafkaProducer.class.getResourceAsStream("/kafka/kafka-version.properties"));
        say("startup_complete", "library", "kafka-clients", "version", build.get("version"),
            "oldest_version", "3.0.2", "polling", List.of("one-by-one"),
            "calls", List.of("auto-store", "commit-on-revoke", "on-lost", "close"));
        Thread.setDefaultUncaughtExceptionHandler((thread, error) -> {
            sayIfDefect(error);
            error.printStackTrace();
        });
        var timer = Executors.newSingleThreadScheduledExecutor();
        timer.scheduleWithFixedDelay(() -> say("alive"), 1, 1, TimeUnit.SECONDS);
        try {
            if (JOB.unused_ms > 0) closeUnused(newProducer());
            while (JOB.role.equals("producer")) produce(newProducer());
            while (JOB.role.equals("pipeline")) pipeline(newProducer());
            while (JOB.role.equals("consumer")) consume(newConsumer());
        } finally {
            timer.shutdown();
        }
    }

    // The protocol

    static void say(String name, Object... fields) {
        Map<Object, Object> line = new HashMap<>(Map.of("name", name));
        for (int i = 0; i < fields.length; i += 2) line.put(fields[i], fields[i + 1]);
        System.out.println(JSON.toJson(line));
    }

    /** Reports a programming error in the library's code, also if that is the cause of another error. */
    static void sayIfDefect(Throwable error) {
        for (Throwable one = error; one != null; one = one.getCause()) {
            if (!DEFECTS.contains(one.getClass().getSimpleName())) continue;
            for (var frame : one.getStackTrace()) {
                if (frame.getClassName().startsWith("Driver")) break;
                if (frame.getClassName().startsWith("org.apache.kafka.")) {
                    say("internal_error", "message", one + " in " + frame);
                    return;
                }
            }
        }
    }

    /** Reports a call that may block, and its end. */
    static void call(String method, Runnable action, Object... fields) {
        say("call", Stream.concat(Stream.of("method", method), Stream.of(fields)).toArray());
        try {
            action.run();
        } catch (RuntimeException error) {
            sayIfDefect(error);
            say("return", "method", method, "error", error.toString());
            throw error;
        }
        say("return", "method", method);
    }

    static boolean succeeds(String method, Runnable action, Object... fields) {
        try {
            call(method, action, fields);
            return true;
        } catch (KafkaException error) {
            return false;
        } catch (IllegalStateException error) { // as for an error code that the client does not expect
            say("fatal_error", "message", error.toString());
            return false;
        }
    }

    /** After a timeout, a transactional call has to be repeated. */
    static void patiently(String method, Runnable action) {
        while (true) {
            try {
                call(method, action);
                return;
            } catch (TimeoutException error) {
                if (!String.valueOf(error.getMessage()).startsWith("Timeout expired after")) throw error;
            }
        }
    }

    static void close(Consumer<Duration> closing) {
        succeeds("close", () -> closing.accept(Duration.ofMillis(JOB.close_timeout_ms)),
            "closes", true, "timeout_ms", JOB.close_timeout_ms);
    }

    /** Returns when to close a new client. The next one gets twice as long. */
    static long closingTime() {
        long end = JOB.close_after_ms == 0 ? Long.MAX_VALUE : System.currentTimeMillis() + JOB.close_after_ms;
        JOB.close_after_ms *= 2;
        return end;
    }

    static String newName() {
        return System.getenv("FENCEPOST_INSTANCE") + "-" + STARTED + "-" + ++names;
    }

    static Step nextStep() {
        return JOB.steps.get(steps++ % JOB.steps.size());
    }

    static Map<String, Object> place(TopicPartition where, long offset) {
        return Map.of("topic", where.topic(), "partition", where.partition(), "offset", offset);
    }

    // The clients

    static Map<String, Object> config(JsonObject settings) {
        Map<String, Object> config = new HashMap<>();
        config.put("bootstrap.servers", System.getenv("KAFKA_BOOTSTRAP_SERVERS"));
        settings.asMap().forEach((name, value) -> config.put(name, value.getAsString()));
        if (JOB.defaults) config.keySet().removeAll(TUNING);
        if (JOB.cooperative) config.put("partition.assignment.strategy", CooperativeStickyAssignor.class.getName());
        config.putAll(JOB.properties);
        if ("consumer".equals(config.get("group.protocol"))) {
            config.keySet().removeAll(
                List.of("session.timeout.ms", "heartbeat.interval.ms", "partition.assignment.strategy"));
        }
        if (config.remove("ssl.ca.location") instanceof String path) {
            config.putAll(Map.of("ssl.truststore.type", "PEM", "ssl.truststore.location", path));
        }
        config.remove("ssl.key.location"); // Java needs the key in the certificate's file
        if (config.remove("ssl.certificate.location") instanceof String path) {
            config.putAll(Map.of("ssl.keystore.type", "PEM", "ssl.keystore.location", path));
        }
        if (config.remove("sasl.username") instanceof String user) {
            boolean isPlain = "PLAIN".equals(config.get("sasl.mechanism"));
            config.put("sasl.jaas.config", "org.apache.kafka.common.security.%s required username=%s password=%s;"
                .formatted(isPlain ? "plain.PlainLoginModule" : "scram.ScramLoginModule",
                    quoted(user), quoted((String) config.remove("sasl.password"))));
        }
        if (config.get("sasl.oauthbearer.token.endpoint.url") instanceof String url) {
            String oauth = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLogin";
            System.setProperty("org.apache.kafka.sasl.oauthbearer.allowed.urls", url);
            config.put("sasl.login.callback.handler.class", oauth + "CallbackHandler");
            config.put("sasl.jaas.config", "%sModule required clientId=%s clientSecret=%s;".formatted(oauth,
                quoted((String) config.remove("sasl.oauthbearer.client.id")),
                quoted((String) config.remove("sasl.oauthbearer.client.secret"))));
        }
        return config;
    }

    static String quoted(String text) {
        return '"' + text.replace("\\", "\\\\").replace("\"", "\\\"") + '"';
    }

    static KafkaProducer<String, String> newProducer() {
        return new KafkaProducer<>(config(JOB.producer), new StringSerializer(), new StringSerializer());
    }

    static KafkaConsumer<String, String> newConsumer() {
        var consumer = new KafkaConsumer<>(config(JOB.consumer), new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(JOB.inputs, new ConsumerRebalanceListener() {
            public void onPartitionsAssigned(Collection<TopicPartition> partitions) {
                say("partitions_assigned", "partitions", partitions.stream().map(one -> place(one, -1)).toList());
            }

            public void onPartitionsRevoked(Collection<TopicPartition> partitions) {
                say("partitions_revoked", "partitions", partitions.stream().map(one -> place(one, -1)).toList());
                if (JOB.calls.contains("commit-on-revoke")) succeeds("commitSync", consumer::commitSync);
            }

            public void onPartitionsLost(Collection<TopicPartition> partitions) {
                say("partitions_lost", "partitions", partitions.stream().map(one -> place(one, -1)).toList());
            }
        });
        return consumer;
    }

    static List<ConsumerRecord<String, String>> poll(KafkaConsumer<String, String> consumer) {
        List<ConsumerRecord<String, String>> records = new ArrayList<>();
        succeeds("poll", () -> consumer.poll(Duration.ofMillis(500)).forEach(records::add));
        return records;
    }

    static Map<TopicPartition, OffsetAndMetadata> offsetsAfter(List<ConsumerRecord<String, String>> records) {
        Map<TopicPartition, OffsetAndMetadata> offsets = new HashMap<>();
        for (var one : records) {
            offsets.put(new TopicPartition(one.topic(), one.partition()), new OffsetAndMetadata(one.offset() + 1));
        }
        return offsets;
    }

    // The roles

    static void closeUnused(KafkaProducer<String, String> producer) throws InterruptedException {
        Thread.sleep(JOB.unused_ms);
        succeeds("close", producer::close, "closes", true);
    }

    static void produce(KafkaProducer<String, String> producer) throws InterruptedException {
        long end = closingTime();
        while (System.currentTimeMillis() < end) {
            Step step = nextStep();
            for (NewRecord one : step.records) {
                String key = newName(), value = key + ".".repeat(one.size);
                say("producer_send", "key", key, "value", value, "partition", one.partition);
                // After a fatal error, `send` may both throw and call back.
                var isAnswered = new AtomicBoolean();
                Callback answer = (result, error) -> {
                    sayIfDefect(error);
                    if (isAnswered.getAndSet(true)) return;
                    if (error == null) say("producer_send_success", "key", key, "offset", result.offset());
                    else say("producer_send_error", "key", key, "message", error.toString());
                };
                try {
                    producer.send(new ProducerRecord<>(JOB.output, one.partition, key, value), answer);
                } catch (KafkaException error) {
                    answer.onCompletion(null, error);
                }
            }
            if (step.wait) call("flush", producer::flush);
            Thread.sleep(step.pause_ms);
        }
        close(producer::close);
    }

    static void consume(KafkaConsumer<String, String> consumer) throws InterruptedException {
        boolean commits = !JOB.consumer.get("enable.auto.commit").getAsBoolean();
        long end = closingTime();
        while (System.currentTimeMillis() < end) {
            Step step = nextStep();
            if (step.cancel_ms > 0) {
                CompletableFuture.delayedExecutor(step.cancel_ms, TimeUnit.MILLISECONDS).execute(consumer::wakeup);
            }
            var records = poll(consumer);
            for (var one : records) {
                say("record_data", "topic", one.topic(), "partition", one.partition(), "offset", one.offset(),
                    "key", one.key(), "value", one.value());
            }
            if (commits && step.commit && !records.isEmpty()) commit(consumer, offsetsAfter(records), step);
            Thread.sleep(step.pause_ms);
        }
        if (JOB.close_timeout_ms > 0) close(consumer::close);
        else succeeds("close", consumer::close, "closes", true);
    }

    static void commit(KafkaConsumer<String, String> consumer, Map<TopicPartition, OffsetAndMetadata> offsets,
                       Step step) {
        if ("async".equals(step.commit_with)) {
            succeeds("commitAsync", consumer::commitAsync);
        } else if ("position".equals(step.commit_with)) {
            succeeds("commitSync", consumer::commitSync);
        } else {
            boolean success = succeeds("commitSync", () -> {
                if (step.deadline_ms > 0) consumer.commitSync(offsets, Duration.ofMillis(step.deadline_ms));
                else consumer.commitSync(offsets);
            });
            say("offsets_committed", "success", success, "offsets",
                offsets.entrySet().stream().map(one -> place(one.getKey(), one.getValue().offset())).toList());
        }
    }

    static void pipeline(KafkaProducer<String, String> producer) throws InterruptedException {
        try {
            patiently("initTransactions", producer::initTransactions);
            var consumer = newConsumer();
            long end = closingTime();
            while (System.currentTimeMillis() < end) {
                var records = poll(consumer);
                if (!records.isEmpty()) copy(producer, records, consumer.groupMetadata());
            }
            close(producer::close);
            close(consumer::close);
        } catch (KafkaException | IllegalStateException error) {
            sayIfDefect(error);
            if (JOB.close_after_ms > 0) close(producer::close);
            say("fatal_error", "message", error.toString());
            System.exit(75);
        }
    }

    /** Repeats the records in new transactions until one is committed. */
    static void copy(KafkaProducer<String, String> producer, List<ConsumerRecord<String, String>> records,
                     ConsumerGroupMetadata member) throws InterruptedException {
        boolean isCommitted = false;
        for (int failures = 0; !isCommitted; ) {
            Step step = nextStep();
            String name = newName();
            say("transaction_begun", "transaction", name, "keys", records.stream().map(ConsumerRecord::key).toList());
            producer.beginTransaction();
            try {
                call("send", () -> records.forEach(
                    one -> producer.send(new ProducerRecord<>(JOB.output, one.partition(), one.key(), name))));
                if (step.wait) call("flush", producer::flush);
                patiently("sendOffsetsToTransaction",
                    () -> producer.sendOffsetsToTransaction(offsetsAfter(records), member));
                if (step.commit) patiently("commitTransaction", producer::commitTransaction);
                isCommitted = step.commit;
            } catch (KafkaException error) {
                if (++failures == ATTEMPTS) throw error;
            }
            if (!isCommitted) patiently("abortTransaction", producer::abortTransaction);
            say(isCommitted ? "transaction_committed" : "transaction_aborted", "transaction", name);
            Thread.sleep(step.pause_ms);
        }
    }
}
