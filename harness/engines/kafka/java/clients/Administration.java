package fencepost.kafka;

import static fencepost.kafka.Failure.await;

import fencepost.core.Simulation;
import fencepost.kafka.Failure.Certainty;
import java.math.BigDecimal;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.admin.CreateTopicsResult;
import org.apache.kafka.clients.admin.FeatureUpdate;
import org.apache.kafka.clients.admin.ListConsumerGroupOffsetsOptions;
import org.apache.kafka.clients.admin.ListConsumerGroupOffsetsSpec;
import org.apache.kafka.clients.admin.ListOffsetsOptions;
import org.apache.kafka.clients.admin.MemberDescription;
import org.apache.kafka.clients.admin.NewPartitionReassignment;
import org.apache.kafka.clients.admin.NewPartitions;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.admin.OffsetSpec;
import org.apache.kafka.clients.admin.RaftVoterEndpoint;
import org.apache.kafka.clients.admin.RecordsToDelete;
import org.apache.kafka.clients.admin.UpdateFeaturesOptions;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.common.ElectionType;
import org.apache.kafka.common.IsolationLevel;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.acl.AccessControlEntry;
import org.apache.kafka.common.acl.AccessControlEntryFilter;
import org.apache.kafka.common.acl.AclBinding;
import org.apache.kafka.common.acl.AclBindingFilter;
import org.apache.kafka.common.acl.AclOperation;
import org.apache.kafka.common.acl.AclPermissionType;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.quota.ClientQuotaAlteration;
import org.apache.kafka.common.quota.ClientQuotaEntity;
import org.apache.kafka.common.quota.ClientQuotaFilter;
import org.apache.kafka.common.resource.PatternType;
import org.apache.kafka.common.resource.ResourcePattern;
import org.apache.kafka.common.resource.ResourceType;

/** The operations of an Admin: topics, settings, ACLs, elections, reassignments, and what it reads of groups and transactions. */
final class Administration {
    /** Returns the state of each group of all brokers. */
    interface GroupLister {
        Map<String, String> states(Admin admin) throws Failure, InterruptedException;
    }

    private static final String ALL_BROKERS = "default";
    private static final int CONTROLLER_PORT = 9093;

    private final Admin admin;
    private final Operation operation;

    private Administration(Admin admin, Operation operation) {
        this.admin = admin;
        this.operation = operation;
    }

    /** Sends the request, and returns the fields that the history records of its result. */
    static Map<String, Object> send(Client client, Operation operation) throws Failure, InterruptedException {
        // A broker keeps forwarding a change of the voters to a former leader, so a careful operator asks the controllers.
        boolean isDirect = operation.f().endsWith("-controller") && operation.fields().path("describe_first").asBoolean(true);
        Admin admin = isDirect ? client.newControllerAdmin() : switch (operation.f()) {
            case "describe-group" -> client.groupAdmin();
            case "fetch-offsets", "describe-config" -> client.ownAdmin();
            case "alter-config" -> operation.flag("as_client") ? client.ownAdmin() : client.admin();
            default -> client.admin();
        };
        try {
            return new Administration(admin, operation).send();
        } catch (Failure failure) {
            if ("service".equals(operation.text("quiet")) && failure.error.equals(Failure.TIMED_OUT)) client.replaceAdmin();
            throw failure;
        } finally {
            if (isDirect) admin.close(Duration.ZERO);
        }
    }

    private Map<String, Object> send() throws Failure, InterruptedException {
        return switch (operation.f()) {
            case "create-topic" -> createTopic();
            case "describe-topics" -> describeTopics();
            case "describe-config" -> describeConfig();
            case "describe-group" -> describeGroup();
            case "list-groups" -> Messages.fields("groups", groupLister().states(admin), "of_all_brokers", true);
            case "describe-transactions" -> Map.of("states", operation.key() == null ? listTransactions() : describeTransaction(operation.key()));
            case "fetch-offsets", "final-offsets" -> fetchOffsets();
            case "delete-records" -> deleteRecords();
            case "list-offsets" -> listOffsets();
            case "describe-acls" -> describeAcls();
            case "describe-client" -> describeQuotas();
            default -> {
                change();
                yield Map.of();
            }
        };
    }

    private void change() throws Failure, InterruptedException {
        String key = operation.key();
        switch (operation.f()) {
            case "delete-topic" -> await(admin.deleteTopics(List.of(key)).all());
            case "alter-config" -> alter(new ConfigResource(ConfigResource.Type.TOPIC, key));
            case "alter-group-config" -> alter(new ConfigResource(ConfigResource.Type.valueOf("GROUP"), key));
            case "alter-broker-config" -> alter(new ConfigResource(ConfigResource.Type.BROKER, key.equals(ALL_BROKERS) ? "" : key));
            case "create-acl" -> await(admin.createAcls(List.of(acl())).all());
            case "delete-acl" -> await(admin.deleteAcls(List.of(acl().toFilter())).all());
            case "elect-leader" -> elect(Operation.partitionNamed(key));
            case "create-partitions" -> await(admin.createPartitions(Map.of(key, NewPartitions.increaseTo((int) operation.number("count", 1)))).all());
            case "unregister-broker" -> await(admin.unregisterBroker(Integer.parseInt(key)).all());
            case "add-controller" -> await(admin.addRaftVoter(Integer.parseInt(key), directory(), Set.of(endpoint())).all());
            case "remove-controller" -> await(admin.removeRaftVoter(Integer.parseInt(key), directory()).all());
            case "delete-group" -> await(admin.deleteConsumerGroups(List.of(operation.text("group"))).all());
            case "delete-offsets" -> deleteOffsets();
            case "alter-client" -> alterQuota();
            case "update-feature" -> raiseFeature(key, (short) operation.number("value", 0));
            case "reassign" -> reassign(Operation.partitionNamed(key));
            default -> throw new IllegalArgumentException("no operation " + operation.f());
        }
    }

    private Map<String, Object> createTopic() throws Failure, InterruptedException {
        Map<Integer, List<Integer>> assignments = new TreeMap<>();
        operation.list("assignments").forEach(replicas -> assignments.put(assignments.size(), Operation.numbers(replicas)));
        NewTopic topic = assignments.isEmpty()
            ? new NewTopic(operation.key(), (int) operation.number("partitions", -1), (short) operation.number("replication_factor", -1))
            : new NewTopic(operation.key(), assignments);
        CreateTopicsResult result = admin.createTopics(List.of(topic.configs(Messages.texts(operation.fields().path("configs")))));
        await(result.all());
        try {
            Uuid id = await(result.topicId(operation.key()));
            return id.equals(Uuid.ZERO_UUID) ? Map.of() : Map.of("topic_id", Messages.textOf(id));
        } catch (Failure undescribed) { // the topic exists, but the response lacks its settings
            return Map.of();
        }
    }

    private Map<String, Object> describeTopics() throws Failure, InterruptedException {
        Map<String, String> ids = new TreeMap<>();
        await(admin.listTopics().listings()).forEach(topic -> ids.put(topic.name(), Messages.textOf(topic.topicId())));
        return Map.of("topics", ids);
    }

    private Map<String, Object> describeConfig() throws Failure, InterruptedException {
        ConfigResource topic = new ConfigResource(ConfigResource.Type.TOPIC, operation.key());
        Map<String, String> entries = new TreeMap<>();
        List<String> overrides = new ArrayList<>();
        for (ConfigEntry entry : await(admin.describeConfigs(List.of(topic)).all()).get(topic).entries()) {
            entries.put(entry.name(), entry.value());
            if (entry.source() == ConfigEntry.ConfigSource.DYNAMIC_TOPIC_CONFIG) overrides.add(entry.name());
        }
        return Messages.fields("entries", entries, "overrides", overrides.stream().sorted().toList());
    }

    private void alter(ConfigResource resource) throws Failure, InterruptedException {
        ConfigEntry entry = new ConfigEntry(operation.text("name"), operation.has("value") ? operation.fields().get("value").asText() : null);
        AlterConfigOp change = new AlterConfigOp(entry, operation.has("value") ? AlterConfigOp.OpType.SET : AlterConfigOp.OpType.DELETE);
        await(admin.incrementalAlterConfigs(Map.of(resource, List.of(change))).all());
    }

    private void raiseFeature(String feature, short level) throws Failure, InterruptedException {
        await(admin.updateFeatures(Map.of(feature, new FeatureUpdate(level, FeatureUpdate.UpgradeType.UPGRADE)), new UpdateFeaturesOptions()).all());
    }

    /** A text that is no id stands for a directory that no voter has. */
    private Uuid directory() {
        try {
            return Uuid.fromString(operation.text("directory"));
        } catch (IllegalArgumentException invalid) {
            return new Uuid(Long.MAX_VALUE >> 1, operation.text("directory").hashCode());
        }
    }

    private RaftVoterEndpoint endpoint() {
        return new RaftVoterEndpoint("CONTROLLER", Simulation.host(Integer.parseInt(operation.key())).name, CONTROLLER_PORT);
    }

    /** The error of one partition leaves the others deleted, so the outcome is then unknown. */
    private void deleteOffsets() throws Failure, InterruptedException {
        try {
            await(admin.deleteConsumerGroupOffsets(operation.text("group"), new LinkedHashSet<>(operation.partitions())).all());
        } catch (Failure failure) {
            throw operation.partitions().size() > 1 ? new Failure(failure.error, Certainty.IN_DOUBT) : failure;
        }
    }

    private Map<String, Object> listOffsets() throws Failure, InterruptedException {
        OffsetSpec wanted = switch (operation.has("timestamp") ? operation.text("timestamp") : "latest") {
            case "earliest" -> OffsetSpec.earliest();
            case "max-timestamp" -> OffsetSpec.maxTimestamp();
            default -> OffsetSpec.latest();
        };
        boolean isCommitted = "read_committed".equals(operation.text("isolation_level"));
        ListOffsetsOptions options = new ListOffsetsOptions(isCommitted ? IsolationLevel.READ_COMMITTED : IsolationLevel.READ_UNCOMMITTED);
        return Map.of("offset", await(admin.listOffsets(Map.of(operation.partition(), wanted), options).partitionResult(operation.partition())).offset());
    }

    /** A key without a name stands for the default, whose name is null. */
    private ClientQuotaEntity entity() {
        String[] parts = operation.key().split(":", 2);
        String type = parts[0].equals("user") ? ClientQuotaEntity.USER : ClientQuotaEntity.CLIENT_ID;
        return new ClientQuotaEntity(Collections.singletonMap(type, parts[1].isEmpty() ? null : parts[1]));
    }

    private void alterQuota() throws Failure, InterruptedException {
        Double value = operation.has("value") ? operation.fields().get("value").asDouble() : null;
        await(admin.alterClientQuotas(List.of(new ClientQuotaAlteration(entity(), List.of(new ClientQuotaAlteration.Op(operation.text("name"), value))))).all());
    }

    private Map<String, Object> describeQuotas() throws Failure, InterruptedException {
        Map<String, String> entries = new TreeMap<>();
        await(admin.describeClientQuotas(ClientQuotaFilter.all()).entities()).getOrDefault(entity(), Map.of())
            .forEach((name, value) -> entries.put(name, BigDecimal.valueOf(value).stripTrailingZeros().toPlainString()));
        return Map.of("entries", entries);
    }

    private Map<String, Object> describeAcls() throws Failure, InterruptedException {
        Map<String, String> entries = new TreeMap<>();
        for (AclBinding acl : await(admin.describeAcls(new AclBindingFilter(resource().toFilter(), AccessControlEntryFilter.ANY)).values())) {
            AccessControlEntry entry = acl.entry();
            entries.put(entry.principal() + " " + entry.operation() + " " + entry.permissionType(), entry.permissionType().name());
        }
        return Map.of("entries", entries);
    }

    private ResourcePattern resource() {
        String[] parts = operation.key().split(":", 2);
        return new ResourcePattern(ResourceType.valueOf(parts[0].toUpperCase(Locale.ROOT).replace('-', '_')), parts[1], PatternType.LITERAL);
    }

    private AclBinding acl() {
        return new AclBinding(
            resource(),
            new AccessControlEntry(
                operation.text("principal"), "*", AclOperation.valueOf(operation.text("operation")), AclPermissionType.valueOf(operation.text("permission"))));
    }

    private void elect(TopicPartition partition) throws Failure, InterruptedException {
        ElectionType type = "unclean".equals(operation.text("election_type")) ? ElectionType.UNCLEAN : ElectionType.PREFERRED;
        await(admin.electLeaders(type, Set.of(partition)).all());
    }

    /** Without `replicas`, it cancels the reassignment. */
    private void reassign(TopicPartition partition) throws Failure, InterruptedException {
        Optional<NewPartitionReassignment> wanted = Optional.empty();
        if (operation.has("replicas")) {
            List<Integer> replicas = Operation.numbers(operation.fields().get("replicas"));
            if (replicas.isEmpty()) throw new Failure("INVALID_REPLICA_ASSIGNMENT", Certainty.NEVER_SENT);
            wanted = Optional.of(new NewPartitionReassignment(replicas));
        }
        await(admin.alterPartitionReassignments(Map.of(partition, wanted)).all());
    }

    private Map<String, Object> deleteRecords() throws Failure, InterruptedException {
        Map<TopicPartition, RecordsToDelete> request = Map.of(operation.partition(), RecordsToDelete.beforeOffset(operation.number("offset", -1)));
        return Map.of("low_watermark", await(admin.deleteRecords(request).lowWatermarks().get(operation.partition())).lowWatermark());
    }

    private Map<String, Object> fetchOffsets() throws Failure, InterruptedException {
        String group = operation.text("group");
        Map<TopicPartition, OffsetAndMetadata> answer = await(admin.listConsumerGroupOffsets(
            Map.of(group, new ListConsumerGroupOffsetsSpec().topicPartitions(operation.partitions())),
            new ListConsumerGroupOffsetsOptions().requireStable(operation.flag("require_stable"))).partitionsToOffsetAndMetadata(group));
        Map<String, Long> offsets = new TreeMap<>();
        for (TopicPartition partition : operation.partitions()) {
            if (!answer.containsKey(partition)) throw whyLeftOut(partition);
            offsets.put(partition.toString(), answer.get(partition) == null ? -1 : answer.get(partition).offset());
        }
        return Map.of("offsets", offsets);
    }

    /** The Admin leaves out a partition with an error, and does not say which. A description needs the same ACL as a fetch. */
    private Failure whyLeftOut(TopicPartition partition) throws InterruptedException {
        try {
            await(admin.describeTopics(List.of(partition.topic())).allTopicNames());
        } catch (Failure failure) {
            if (failure.error.equals(Errors.TOPIC_AUTHORIZATION_FAILED.name())) return failure;
        }
        return new Failure(Errors.UNSTABLE_OFFSET_COMMIT.name(), Certainty.ONE_ATTEMPT);
    }

    private static GroupLister groupLister() {
        try {
            return (GroupLister) Class.forName("fencepost.kafka.AllGroups").getDeclaredConstructor().newInstance();
        } catch (ReflectiveOperationException withoutShareGroups) {
            return Administration::listConsumerGroups;
        }
    }

    @SuppressWarnings({"deprecation", "removal"})
    private static Map<String, String> listConsumerGroups(Admin admin) throws Failure, InterruptedException {
        Map<String, String> states = new TreeMap<>();
        await(admin.listConsumerGroups().all()).forEach(group -> states.put(group.groupId(), group.state().map(Object::toString).orElse("")));
        return states;
    }

    private Map<String, String> listTransactions() throws Failure, InterruptedException {
        Map<String, String> states = new TreeMap<>();
        await(admin.listTransactions().all()).forEach(listing -> states.put(listing.transactionalId(), listing.state().toString()));
        return states;
    }

    private Map<String, String> describeTransaction(String id) throws Failure, InterruptedException {
        try {
            return Map.of(id, await(admin.describeTransactions(List.of(id)).description(id)).state().toString());
        } catch (Failure failure) {
            if (failure.error.equals(Errors.TRANSACTIONAL_ID_NOT_FOUND.name())) return Map.of();
            throw failure;
        }
    }

    private Map<String, Object> describeGroup() throws Failure, InterruptedException {
        String group = operation.text("group");
        Map<String, List<String>> members = new TreeMap<>();
        List<String> statics = new ArrayList<>();
        for (MemberDescription member : await(admin.describeConsumerGroups(List.of(group)).all()).get(group).members()) {
            members.put(member.consumerId(), Member.namesOf(member.assignment().topicPartitions()));
            if (member.groupInstanceId().isPresent()) statics.add(member.consumerId());
        }
        return Messages.fields("members", members, "static", statics.stream().sorted().toList());
    }
}
