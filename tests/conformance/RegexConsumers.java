import java.time.Duration;
import java.util.*;
import java.util.function.Consumer;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.SubscriptionPattern;
import org.apache.kafka.common.serialization.StringDeserializer;

/**
 * In each of four groups, two consumers share `orders`, and then the second subscribes to something else.
 * Prints, for each group, how many partitions of `orders` its consumers have in the end. The argument is a broker's address.
 */
public final class RegexConsumers {
    private static final int PARTITIONS = 6;
    /** Kafka resolves a group's regular expressions at most every ten seconds. */
    private static final long SETTLING_MS = 25_000, JOINING_MS = 60_000;
    private static final Consumer<KafkaConsumer<?, ?>> BY_NAME = one -> one.subscribe(List.of("orders"));
    private static final Consumer<KafkaConsumer<?, ?>> BY_REGEX = one -> one.subscribe(new SubscriptionPattern("ord.*"));

    private static final Map<String, KafkaConsumer<?, ?>> FIRST = new TreeMap<>(), SECOND = new TreeMap<>();
    private static String server;

    public static void main(String[] arguments) throws Exception {
        server = arguments[0];
        try (var admin = Admin.create(Map.<String, Object>of("bootstrap.servers", server))) {
            admin.createTopics(List.of(new NewTopic("orders", PARTITIONS, (short) 1), new NewTopic("payments", 1, (short) 1))).all().get();
        }
        join("matches-nothing", null, BY_REGEX);
        join("matches-another", null, BY_REGEX);
        join("static-had-regex", "static", BY_REGEX);
        join("static-had-names", "static", BY_NAME);
        for (long endMs = System.currentTimeMillis() + JOINING_MS; !areAllShared(); poll(100))
            if (System.currentTimeMillis() > endMs) throw new IllegalStateException("the groups did not share orders");

        SECOND.get("matches-nothing").subscribe(new SubscriptionPattern("invoices.*"));
        SECOND.get("matches-another").subscribe(new SubscriptionPattern("payments.*"));
        for (String group : List.of("static-had-regex", "static-had-names")) {
            SECOND.get(group).close();
            SECOND.put(group, consumer(group, "static"));
            SECOND.get(group).subscribe(List.of("payments"));
        }
        poll(SETTLING_MS);
        FIRST.forEach((group, first) -> System.out.println(group + " " + orders(first) + " " + orders(SECOND.get(group))));
        System.exit(0);
    }

    private static void join(String group, String instance, Consumer<KafkaConsumer<?, ?>> subscription) {
        FIRST.put(group, consumer(group, null));
        SECOND.put(group, consumer(group, instance));
        subscription.accept(FIRST.get(group));
        subscription.accept(SECOND.get(group));
    }

    private static KafkaConsumer<?, ?> consumer(String group, String instance) {
        var settings = new HashMap<String, Object>(Map.of("bootstrap.servers", server, "group.protocol", "consumer", "group.id", group));
        if (instance != null) settings.put("group.instance.id", instance);
        return new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
    }

    private static boolean areAllShared() {
        return FIRST.keySet().stream().allMatch(group -> orders(FIRST.get(group)) == PARTITIONS / 2 && orders(SECOND.get(group)) == PARTITIONS / 2);
    }

    private static long orders(KafkaConsumer<?, ?> consumer) {
        return consumer.assignment().stream().filter(one -> one.topic().equals("orders")).count();
    }

    private static void poll(long durationMs) {
        for (long endMs = System.currentTimeMillis() + durationMs; System.currentTimeMillis() < endMs; )
            for (var members : List.of(FIRST, SECOND)) members.values().forEach(one -> one.poll(Duration.ofMillis(10)));
    }
}
