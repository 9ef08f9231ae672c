package org.apache.kafka.controller;

import static org.apache.kafka.controller.BridgedProcess.JSON;
import static org.apache.kafka.controller.BridgedProcess.call;

import com.fasterxml.jackson.databind.JsonNode;
import fencepost.bridge.Bridge;
import java.nio.ByteBuffer;
import java.util.*;
import java.util.function.Supplier;
import org.apache.kafka.clients.admin.AlterConfigOp.OpType;
import org.apache.kafka.common.ElectionType;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.config.ConfigException;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.errors.*;
import org.apache.kafka.common.internals.Topic;
import org.apache.kafka.common.message.*;
import org.apache.kafka.common.protocol.*;
import org.apache.kafka.common.requests.ApiError;
import org.apache.kafka.common.security.auth.KafkaPrincipal;
import org.apache.kafka.common.utils.Time;
import org.apache.kafka.controller.errors.EventHandlerExceptionInfo;
import org.apache.kafka.image.*;
import org.apache.kafka.image.writer.*;
import org.apache.kafka.metadata.MetadataRecordSerde;
import org.apache.kafka.server.common.ApiMessageAndVersion;
import org.apache.kafka.timeline.SnapshotRegistry;

/** Kafka's state machines for one simulated controller process, without a thread and on the simulated clock. */
final class BridgedController implements Time, ConfigurationValidator {
    private static final String CLUSTER_ID = "simulated";
    private static final ControllerRequestContext CONTEXT = new ControllerRequestContext(
        new RequestHeaderData().setRequestApiVersion(ApiKeys.ALTER_PARTITION.latestVersion()),
        KafkaPrincipal.ANONYMOUS, OptionalLong.empty());

    private final SeededPlacer placer = new SeededPlacer();
    private final BridgedRequests requests = new BridgedRequests();
    private final SnapshotRegistry registry;
    private final FeatureControlManager features;
    private final ClusterControlManager cluster;
    private final ConfigurationControlManager configuration;
    private final ProducerIdControlManager producerIds;
    private ReplicationControlManager replication;
    private long nowUs;
    /** The model validates the values of settings, because a simulation has times and sizes below Kafka's limits. */
    private boolean hasValidValues;
    /** An exception while following the log. It ends a real process; here it is the answer to each later question. */
    private Throwable fatal;
    private String fatalCommand;

    BridgedController(JsonNode config) throws Exception {
        // Its argument, LogContext, has moved to another package in 4.4.
        var constructor = Arrays.stream(SnapshotRegistry.class.getConstructors())
            .filter(candidate -> candidate.getParameterCount() == 1).findAny().orElseThrow();
        registry = (SnapshotRegistry) constructor.newInstance(constructor.getParameterTypes()[0].getConstructor().newInstance());
        int node = config.get("node").asInt();
        Map<String, Object> properties = new HashMap<>();
        config.get("properties").properties().forEach(property -> properties.put(property.getKey(), property.getValue().asText()));
        features = new FeatureControlManager.Builder().setSnapshotRegistry(registry)
            .setQuorumFeatures(new QuorumFeatures(node, QuorumFeatures.defaultSupportedFeatureMap(false), List.of(node)))
            .build();
        cluster = new ClusterControlManager.Builder().setSnapshotRegistry(registry).setClusterId(CLUSTER_ID).setTime(this)
            .setSessionTimeoutNs(config.get("sessionUs").asLong() * 1000).setFeatureControlManager(features)
            .setBrokerShutdownHandler((id, isClean, records) -> replication.handleBrokerShutdown(id, isClean, records))
            .setReplicaPlacer(placer).build();
        configuration = new ConfigurationControlManager.Builder().setSnapshotRegistry(registry).setNodeId(node)
            .setKafkaConfigSchema(kafka.server.KafkaRaftServer.configSchema()).setStaticConfig(properties)
            .setValidator(this).setExistenceChecker(this::checkExists).setFeatureControl(features).build();
        producerIds = new ProducerIdControlManager.Builder().setSnapshotRegistry(registry)
            .setClusterControlManager(cluster).build();
        replication = new ReplicationControlManager.Builder().setSnapshotRegistry(registry)
            .setDefaultNumPartitions(config.get("partitions").asInt())
            .setDefaultReplicationFactor(config.get("replicas").shortValue())
            .setConfigurationControl(configuration).setClusterControl(cluster).setFeatureControl(features).build();
    }

    // --- what Kafka's classes call ---

    public long milliseconds() { return nowUs / 1000; }
    public long nanoseconds() { return nowUs * 1000; }
    public void sleep(long ms) { throw new Error("a decision cannot wait"); }
    public void waitObject(Object lock, Supplier<Boolean> condition, long ms) { sleep(ms); }

    public void validate(ConfigResource resource) {
        if (resource.type() == ConfigResource.Type.TOPIC) Topic.validate(resource.name());
    }

    public void validate(ConfigResource resource, Map<String, String> after, Map<String, String> before) {
        validate(resource);
        if (!hasValidValues) throw new ConfigException("invalid value");
    }

    private void checkExists(ConfigResource resource) {
        String name = resource.name();
        if (resource.type() == ConfigResource.Type.TOPIC && replication.getTopicId(name) == null)
            throw new UnknownTopicOrPartitionException(name);
        if (resource.type() == ConfigResource.Type.BROKER && !name.isEmpty()
            && cluster.brokerRegistrations().keySet().stream().noneMatch(id -> name.equals(id.toString())))
            throw new BrokerIdNotRegisteredException(name);
    }

    // --- following the log ---

    void follow(String command, long timeUs, JsonNode arguments) throws Exception {
        if (fatal != null) return;
        nowUs = timeUs;
        try {
            switch (command) {
                case "apply" -> apply(arguments);
                case "revert" -> revert(arguments.asLong());
                case "load" -> load(arguments.get("records"), arguments.get("offset").asLong());
                case "activate" -> cluster.activate();
                case "note-heartbeat" -> cluster.trackBrokerHeartbeat(arguments.get(0).asInt(), arguments.get(1).asLong());
                default -> throw new Error(command);
            }
        } catch (RuntimeException | AssertionError | StackOverflowError e) {
            fatal = e;
            fatalCommand = command;
        }
    }

    private void apply(JsonNode batch) throws Exception {
        long offset = batch.get("offset").asLong(), committedEnd = batch.get("committedEnd").asLong();
        registry.deleteSnapshotsUpTo(committedEnd);
        if (offset >= committedEnd) registry.idempotentCreateSnapshot(offset);
        for (JsonNode record : batch.get("records")) replay(read(record), record.get(2).asLong());
    }

    private void revert(long committedEnd) {
        registry.epochsList().stream().filter(offset -> offset >= committedEnd).findFirst().ifPresent(registry::revertToSnapshot);
        registry.deleteSnapshotsUpTo(Long.MAX_VALUE);
        cluster.deactivate();
    }

    /** Lets Kafka write the snapshot of these records, and loads it. All of its records count as being at `offset`. */
    private void load(JsonNode records, long offset) throws Exception {
        if (records.isEmpty()) return;
        MetadataDelta delta = new MetadataDelta.Builder().setImage(MetadataImage.EMPTY).build();
        var end = new MetadataProvenance(offset, 0, 0, true);
        for (JsonNode record : records) {
            // A running node applies a deletion after the creation. In one delta, the settings stay (DELETED-TOPIC-SETTINGS).
            if (record.get(0).asText().equals("RemoveTopicRecord")) delta = new MetadataDelta.Builder().setImage(delta.apply(end)).build();
            delta.replay(read(record));
        }
        MetadataImage image = delta.apply(end);
        var snapshot = new RecordListWriter();
        image.write(snapshot, new ImageWriterOptions.Builder(image).build());
        for (var record : snapshot.records()) replay(asStored(record), offset);
    }

    /** Returns a record as a node reads it from the log, where it has only the fields of its own version. */
    private static ApiMessage asStored(ApiMessageAndVersion record) {
        var serde = MetadataRecordSerde.INSTANCE;
        try {
            var cache = new ObjectSerializationCache();
            var bytes = ByteBuffer.allocate(serde.recordSize(record, cache));
            serde.write(record, cache, new ByteBufferAccessor(bytes));
            return serde.read(new ByteBufferAccessor(bytes.flip()), bytes.remaining()).message();
        } catch (ApiException e) { // It is no refusal of the request.
            throw new RuntimeException(record.message().getClass().getSimpleName() + " cannot be written: " + e);
        }
    }

    private static ApiMessage read(JsonNode record) throws Exception {
        Class<?> type = Class.forName("org.apache.kafka.common.metadata." + record.get(0).asText());
        return (ApiMessage) JSON.treeToValue(record.get(1), type);
    }

    private void replay(ApiMessage record, long offset) throws Exception {
        Object owner = switch (record.getClass().getSimpleName()) {
            case "RegisterBrokerRecord", "BrokerRegistrationChangeRecord", "UnregisterBrokerRecord" -> cluster;
            case "ConfigRecord" -> configuration;
            case "FeatureLevelRecord" -> features;
            case "ProducerIdsRecord" -> producerIds;
            default -> replication;
        };
        call(owner, "replay", record, offset);
    }

    // --- deciding ---

    /** Returns records, error and response; or `refusal`, the error of a whole request; or a `fault` with its frames. */
    Map<String, Object> answer(String question, long timeUs, JsonNode arguments) throws Exception {
        if (fatal != null) return fault(fatal);
        nowUs = timeUs;
        placer.request = arguments.path("placement");
        hasValidValues = arguments.path("hasValidValues").asBoolean();
        try {
            return decide(question, arguments);
        } catch (RuntimeException | AssertionError | StackOverflowError e) {
            var info = EventHandlerExceptionInfo.fromInternal(e, OptionalInt::empty);
            return info.isFault() ? fault(e) : Map.of("refusal", Errors.forException(info.effectiveExternalException()).name());
        }
    }

    private Map<String, Object> fault(Throwable e) {
        Map<String, Object> answer = Bridge.described(e, "org.apache.kafka.controller.Bridged");
        answer.putAll(Map.of("timeUs", nowUs, "command", e == fatal ? fatalCommand : ""));
        return answer;
    }

    private static Map<String, Object> decided(ControllerResult<?> result, short errorCode, Object response) {
        Map<String, Object> answer = new HashMap<>();
        answer.put("records", result.records().stream().map(BridgedController::asStored)
            .map(message -> List.of(message.getClass().getSimpleName(), message)).toList());
        answer.put("isAtomic", result.isAtomic());
        answer.put("error", errorCode == 0 ? null : Errors.forCode(errorCode).name());
        answer.put("response", response);
        return answer;
    }

    private static Map<String, Object> decided(ControllerResult<?> result) {
        return decided(result, Errors.NONE.code(), result.response());
    }

    private Map<String, Object> decide(String question, JsonNode arguments) throws Exception {
        return switch (question) {
            case "nothing" -> Map.of();
            case "register" -> register(arguments);
            case "heartbeat" -> heartbeat(arguments);
            case "expired-heartbeat" -> expiredHeartbeat(arguments);
            case "alter-partition" -> alterPartition(arguments);
            case "allocate-producer-ids" -> decided(producerIds.generateNextProducerId(arguments.get(0).asInt(), arguments.get(1).asLong()));
            case "fence-stale-broker" -> fenceStaleBroker(arguments);
            case "balance-leaders" -> decided(replication.maybeBalancePartitionLeaders());
            case "elect-unclean-leaders" -> decided(replication.maybeElectUncleanLeaders());
            case "unregister-broker" -> decided(replication.unregisterBroker(arguments.get("broker").asInt()));
            case "elect-leader" -> electLeader(arguments);
            case "reassign" -> reassign(arguments);
            case "alter-config" -> alterConfig(arguments);
            case "create-topic" -> createTopic(arguments);
            case "create-partitions" -> createPartitions(arguments);
            case "delete-topic" -> deleteTopic(arguments.get("name").asText());
            default -> throw new Error(question);
        };
    }

    private Map<String, Object> register(JsonNode arguments) throws Exception {
        var request = JSON.treeToValue(arguments.get("request"), BrokerRegistrationRequestData.class).setClusterId(CLUSTER_ID);
        request.listeners().add(new BrokerRegistrationRequestData.Listener().setName("PLAINTEXT").setHost("unused").setPort(1));
        QuorumFeatures.defaultSupportedFeatureMap(false).forEach((name, range) -> request.features().add(
            new BrokerRegistrationRequestData.Feature().setName(name).setMinSupportedVersion(range.min()).setMaxSupportedVersion(range.max())));
        long offset = arguments.get("nextOffset").asLong();
        return decided(call(cluster, "registerBroker", request, offset, features.finalizedFeatures(Long.MAX_VALUE), true));
    }

    private Map<String, Object> heartbeat(JsonNode arguments) throws Exception {
        var request = JSON.treeToValue(arguments.get("request"), BrokerHeartbeatRequestData.class);
        long registered = cluster.registerBrokerRecordOffset(request.brokerId())
            .orElseThrow(() -> new StaleBrokerEpochException("not registered"));
        var result = replication.processBrokerHeartbeat(request, registered);
        if (result.response().inControlledShutdown()) {
            long lastOffset = arguments.get("nextOffset").asLong() + result.records().size() - 1;
            cluster.heartbeatManager().maybeUpdateControlledShutdownOffset(request.brokerId(), lastOffset);
        }
        return decided(result);
    }

    private Map<String, Object> expiredHeartbeat(JsonNode request) throws Exception {
        try {
            replication.processExpiredBrokerHeartbeat(JSON.treeToValue(request, BrokerHeartbeatRequestData.class));
        } catch (StaleBrokerEpochException e) {
            throw new TimeoutException(e);
        }
        throw new TimeoutException();
    }

    /** Of several expired sessions Kafka takes any. If `preferred` is among them, the others are hidden meanwhile. */
    private Map<String, Object> fenceStaleBroker(JsonNode preferred) {
        if (preferred.isNull()) return decided(replication.maybeFenceOneStaleBroker());
        var tracker = cluster.heartbeatManager().tracker();
        var session = new BrokerIdAndEpoch(preferred.get(0).asInt(), preferred.get(1).asLong());
        List<BrokerIdAndEpoch> expired = new ArrayList<>();
        for (var next = tracker.maybeRemoveExpired(); next.isPresent(); next = tracker.maybeRemoveExpired()) expired.add(next.get());
        long longAgoNs = Long.MIN_VALUE / 2;
        if (!expired.isEmpty()) tracker.updateContactTime(expired.remove(Math.max(expired.indexOf(session), 0)), longAgoNs);
        try {
            return decided(replication.maybeFenceOneStaleBroker());
        } finally {
            expired.forEach(other -> tracker.updateContactTime(other, longAgoNs));
        }
    }

    private Map<String, Object> alterPartition(JsonNode request) throws Exception {
        var result = replication.alterPartition(CONTEXT, requests.widen(JSON.treeToValue(request, AlterPartitionRequestData.class)));
        var partition = requests.ownAnswer(result.response());
        return decided(result, partition.errorCode(), partition);
    }

    private Map<String, Object> electLeader(JsonNode arguments) {
        var type = ElectionType.valueOf(arguments.get("election_type").asText().toUpperCase(Locale.ROOT));
        var result = replication.electLeaders(requests.election(type.value, arguments.get("topic").asText(), arguments.get("partition").asInt()));
        return decided(result, requests.ownError(result.response()), null);
    }

    private Map<String, Object> reassign(JsonNode request) throws Exception {
        var result = replication.alterPartitionReassignments(requests.widen(JSON.treeToValue(request, AlterPartitionReassignmentsRequestData.class)));
        return decided(result, requests.ownError(result.response()), null);
    }

    private Map<String, Object> alterConfig(JsonNode arguments) throws Exception {
        var type = ConfigResource.Type.valueOf(arguments.get("resource_type").asText().toUpperCase(Locale.ROOT));
        var resource = new ConfigResource(type, arguments.get("resource_name").asText());
        String key = arguments.get("key").asText(), value = arguments.get("value").textValue();
        ControllerResult<Map<ConfigResource, ApiError>> result;
        if (requests.isLegacy(resource)) {
            var all = new TreeMap<>(configuration.getConfigs(resource));
            all.compute(key, (_, _) -> value);
            result = call(configuration, "legacyAlterConfigs", Map.of(resource, all), false, true);
        } else {
            var change = new AbstractMap.SimpleEntry<>(value == null ? OpType.DELETE : OpType.SET, value);
            result = call(configuration, "incrementalAlterConfigs", Map.of(resource, Map.of(key, change)), false, true);
        }
        return decided(result, result.response().get(resource).error().code(), null);
    }

    private Map<String, Object> createTopic(JsonNode arguments) throws Exception {
        var request = new CreateTopicsRequestData();
        request.topics().add(JSON.treeToValue(arguments.get("topic"), CreateTopicsRequestData.CreatableTopic.class));
        ControllerResult<CreateTopicsResponseData> result = call(replication, "createTopics", CONTEXT, request, Set.of(), true);
        var topic = result.response().topics().iterator().next();
        return decided(result, topic.errorCode(), topic.topicId());
    }

    private Map<String, Object> createPartitions(JsonNode arguments) throws Exception {
        var topic = JSON.treeToValue(arguments.get("topic"), CreatePartitionsRequestData.CreatePartitionsTopic.class);
        var result = replication.createPartitions(CONTEXT, List.of(topic));
        return decided(result, result.response().getFirst().errorCode(), null);
    }

    private Map<String, Object> deleteTopic(String name) {
        var found = replication.findTopicIds(Long.MAX_VALUE, List.of(name)).get(name);
        if (found.isError()) return decided(ControllerResult.of(List.of(), null), found.error().error().code(), null);
        Uuid id = found.result();
        var result = replication.deleteTopics(CONTEXT, List.of(id));
        return decided(result, result.response().get(id).error().code(), null);
    }
}
