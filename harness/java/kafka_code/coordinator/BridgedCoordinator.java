package fencepost.coordinator;

import com.fasterxml.jackson.databind.JsonNode;
import com.yammer.metrics.core.MetricsRegistry;
import fencepost.bridge.Arguments;
import fencepost.bridge.*;
import java.net.InetAddress;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import java.util.function.Supplier;
import org.apache.kafka.common.*;
import org.apache.kafka.common.config.*;
import org.apache.kafka.common.internals.Topic;
import org.apache.kafka.common.metrics.Metrics;
import org.apache.kafka.common.protocol.*;
import org.apache.kafka.common.requests.*;
import org.apache.kafka.common.security.auth.KafkaPrincipal;
import org.apache.kafka.common.utils.*;
import org.apache.kafka.common.utils.internals.*;
import org.apache.kafka.coordinator.common.runtime.*;
import org.apache.kafka.coordinator.group.*;
import org.apache.kafka.coordinator.group.metrics.GroupCoordinatorMetrics;
import org.apache.kafka.coordinator.group.modern.share.ShareGroupConfig;

/**
 * One broker's GroupCoordinatorService, with its runtime and its state machines, but without threads, clock or disk.
 *
 * <p>A command runs until the runtime has no event left. Its answer lists the effects, and says when a timer is due.
 * An event's changes of the memory precede its responses.
 */
public final class BridgedCoordinator implements Bridged {
    private final Host host = new Host();
    private final Timers timers = new Timers(host);
    private final Events events = new Events(host);
    private final Writer writer = new Writer(host);
    private final Loader loader = new Loader(host);
    private final Topics topics = new Topics();
    private final List<Object[]> responses = new ArrayList<>();
    private GroupCoordinatorService service;
    private Duration writeTimeout;
    private Memory memory;
    /** That of the timer which the running command has fired, if any. */
    private String timerKey;

    @Override
    public Object serve(JsonNode input) throws Exception {
        host.nowUs = input.get("us").asLong();
        host.wallUs = input.get("wallUs").asLong();
        Integer call = writer.call = input.has("call") ? input.get("call").asInt() : null;
        timerKey = null;
        Random former = SeededRandom.use(host.random);
        try {
            follow(input.get("do").asText(), input, call);
            runEvents(call);
        } catch (KafkaException e) {
            if (!Set.of("start", "settings").contains(input.get("do").asText())) throw e;
            return host.answer("refused", e.getMessage());
        } finally {
            SeededRandom.use(former);
        }
        return host.answer("dueUs", timers.nextUs());
    }

    private void follow(String command, JsonNode input, Integer call) throws Exception {
        int index = input.path("partition").asInt();
        TopicPartition partition = new TopicPartition(Topic.GROUP_METADATA_TOPIC_NAME, index);
        switch (command) {
            case "start" -> start(input);
            case "elect" -> service.onElection(index, input.get("epoch").asInt());
            case "resign" -> service.onResignation(index, input.get("epoch").isNull() ? OptionalInt.empty() : OptionalInt.of(input.get("epoch").asInt()));
            case "commit" -> writer.onHighWatermark(partition, input.get("offset").asLong());
            case "topics" -> events.withoutWaiting(() -> topics.publish(input.get("topics"), service));
            case "settings" -> service.updateGroupConfig(input.get("group").asText(), Messages.typed(input.get("values"), Properties.class));
            case "tick" -> timerKey = timers.runNext();
            case "inspect" -> memory.reportOffsets(partition);
            case "unreadable" -> loader.fail(input.get("error").asText());
            case "read" -> {
                loader.replay(input.get("records"), input.get("position").asLong(), input.get("highWatermark").asLong(), input.get("isLast").asBoolean());
                memory.report(partition);
            }
            case "request" -> request(input, call);
            case "verified" -> writer.onVerified(input.get("error"));
            case "marker" -> respond(call, () -> Releases.call(service, List.of("completeTransaction"), partition,
                input.get("producer").asLong(), input.get("epoch").shortValue(), input.get("coordinatorEpoch").asInt(),
                TransactionResult.forId(input.get("commits").asBoolean()), input.get("version").shortValue(), writeTimeout));
            default -> throw new NoSuchMethodError(command);
        }
    }

    private void runEvents(Integer call) throws Exception {
        for (CoordinatorEvent event; (event = events.next()) != null; ) {
            writer.partition = event.key().partition();
            writer.origin = new Writer.Origin(call, timerKey != null ? timerKey : Releases.get(event, "name"), host.nowUs);
            event.run();
            if (!memory.hasBatch(event.key())) writer.batched(writer.partition).clear();
            memory.report(event.key());
            if (call != null) host.tell("handled", writer.batched(writer.partition).size());
            tellResponses();
        }
        tellResponses();
    }

    private void tellResponses() {
        responses.forEach(host::tell);
        responses.clear();
    }

    private void request(JsonNode input, int call) throws Exception {
        var header = new RequestHeader(ApiKeys.valueOf(input.get("api").asText()), input.get("version").shortValue(), input.get("client").asText(), call);
        var context = new RequestContext(header, "", InetAddress.getLoopbackAddress(), KafkaPrincipal.ANONYMOUS, null, null, null, false);
        Class<?> type = input.get("body").isArray() ? List.class : Class.forName("org.apache.kafka.common.message." + input.get("type").asText());
        Object body = Messages.typed(input.get("body"), type);
        List<String> methods = List.of(Messages.typed(input.get("methods"), String[].class));
        respond(call, () -> Releases.call(service, methods, context, body, input.get("requireStable").asBoolean(), BufferSupplier.NO_CACHING));
    }

    /** The broker answers an exception with its error, whether that is thrown or in the future. */
    private void respond(int call, Callable<CompletableFuture<?>> handler) {
        CompletableFuture<?> response;
        try {
            response = handler.call();
        } catch (Exception e) {
            response = CompletableFuture.failedFuture(e);
        }
        response.whenComplete((body, failure) -> {
            if (failure != null) host.note(failure);
            responses.add(new Object[] {"response", call, failure == null ? body : Map.of("errorCode", Errors.forException(failure).name())});
        });
    }

    private void start(JsonNode input) throws Exception {
        host.random = new Random(input.get("seed").asLong());
        AbstractConfig properties = new AbstractConfig(definitions(), Messages.typed(input.get("properties"), Map.class), false);
        var config = new GroupCoordinatorConfig(properties);
        // The property has only whole minutes. So it is given as one, and what Kafka makes of that is scaled.
        Releases.set(config, "offsetsRetentionMs", config.offsetsRetentionMs() * input.get("retentionMs").asLong() / 60_000);
        writeTimeout = Duration.ofMillis(config.offsetCommitTimeoutMs());
        var ofShareGroups = new ShareGroupConfig(properties);
        Object defaults = Releases.has(config, "extractGroupConfigMap") ? Releases.call(config, List.of("extractGroupConfigMap"), ofShareGroups) : null;
        var ofGroups = Arguments.construct(GroupConfigManager.class, defaults, config, ofShareGroups);
        var metrics = new GroupCoordinatorMetrics(new MetricsRegistry(), new Metrics());
        var shards = new GroupCoordinatorShard.Builder(config, ofGroups);
        Releases.call(shards, List.of("withAuthorizerPlugin", "withAuthorizer"), Optional.empty());
        var builder = new CoordinatorRuntime.Builder<GroupCoordinatorShard, CoordinatorRecord>()
            .withTime(host.time)
            .withTimer(timers.timer)
            .withExecutorService(timers.background)
            .withEventProcessor(events.processor)
            .withPartitionWriter(writer.partitions)
            .withSerializer(writer.serializer)
            .withLoader(loader.loader)
            .withAppendLingerMs(config.appendLingerMs())
            .withCoordinatorShardBuilderSupplier(() -> shards)
            .withCoordinatorMetrics(metrics)
            .withCoordinatorRuntimeMetrics(Reflection.implementation(CoordinatorRuntimeMetrics.class, (_, _) -> null));
        Releases.call(builder, List.of("withWriteTimeout", "withDefaultWriteTimeOut"), writeTimeout);
        Releases.callIfPresent(builder, "withCachedBufferMaxBytesSupplier", (Supplier<Integer>) () -> Integer.MAX_VALUE);
        var runtime = builder.build();
        memory = new Memory(runtime, host);
        service = Arguments.construct(GroupCoordinatorService.class, new LogContext(), config, runtime, metrics, ofGroups, timers.timer, host.time, Optional.empty());
        service.startup(input.get("partitions")::asInt);
    }

    private static ConfigDef definitions() throws IllegalAccessException {
        ConfigDef all = new ConfigDef();
        for (Class<?> owner : List.of(GroupCoordinatorConfig.class, ShareGroupConfig.class)) {
            for (var field : owner.getFields()) {
                if (field.get(null) instanceof ConfigDef some) all.configKeys().putAll(some.configKeys());
            }
        }
        return all;
    }
}
