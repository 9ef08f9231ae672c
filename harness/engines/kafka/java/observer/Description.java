package fencepost.kafka;

import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.TreeMap;
import org.apache.kafka.common.acl.AclBindingFilter;
import org.apache.kafka.common.acl.AclOperation;
import org.apache.kafka.common.acl.AclPermissionType;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.message.DescribeAclsResponseData;
import org.apache.kafka.common.message.DescribeConfigsRequestData;
import org.apache.kafka.common.message.DescribeConfigsRequestData.DescribeConfigsResource;
import org.apache.kafka.common.message.DescribeConfigsResponseData;
import org.apache.kafka.common.message.MetadataRequestData;
import org.apache.kafka.common.message.MetadataResponseData;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.DescribeAclsRequest;
import org.apache.kafka.common.requests.DescribeConfigsResponse.ConfigSource;
import org.apache.kafka.common.resource.ResourceType;

/** Asks one broker for all of its metadata, as the value of a `broker-described`. */
final class Description {
    private static final List<Byte> OF_TOPIC = List.of(ConfigSource.TOPIC_CONFIG.id());
    private static final List<Byte> OF_BROKER = List.of(ConfigSource.DYNAMIC_BROKER_CONFIG.id(), ConfigSource.DYNAMIC_DEFAULT_BROKER_CONFIG.id());

    private Description() {}

    static Map<String, Object> of(int node, Connection connection) throws IOException {
        MetadataRequestData request = new MetadataRequestData().setTopics(null).setAllowAutoTopicCreation(false);
        MetadataResponseData metadata = connection.ask(request, 12, MetadataResponseData::new);
        Map<Object, Object> partitions = new TreeMap<>();
        Observer.partitionsIn(metadata).forEach(partition -> partitions.put(partition.getFirst(), partition.subList(1, partition.size())));
        Map<String, Object> topics = new TreeMap<>();
        for (var topic : metadata.topics()) topics.put(topic.name(), settings(connection, ConfigResource.Type.TOPIC, topic.name(), OF_TOPIC));
        Map<String, String> own = settings(connection, ConfigResource.Type.BROKER, Integer.toString(node), OF_BROKER);
        return Messages.fields("partitions", partitions, "topics", topics, "settings", own, "acls", acls(connection));
    }

    private static Map<String, String> settings(Connection connection, ConfigResource.Type type, String name, List<Byte> sources) throws IOException {
        DescribeConfigsResource resource = new DescribeConfigsResource().setResourceType(type.id()).setResourceName(name).setConfigurationKeys(null);
        var result = connection.ask(new DescribeConfigsRequestData().setResources(List.of(resource)), 4, DescribeConfigsResponseData::new).results().getFirst();
        if (result.errorCode() != 0) throw new IOException(result.errorMessage());
        Map<String, String> settings = new TreeMap<>();
        result.configs().stream().filter(entry -> sources.contains(entry.configSource())).forEach(entry -> settings.put(entry.name(), entry.value()));
        return settings;
    }

    /** Returns null if the broker has no authorizer. */
    private static List<List<String>> acls(Connection connection) throws IOException {
        DescribeAclsResponseData answer = connection.ask(new DescribeAclsRequest.Builder(AclBindingFilter.ANY).build().data(), 3, DescribeAclsResponseData::new);
        if (answer.errorCode() == Errors.SECURITY_DISABLED.code()) return null;
        if (answer.errorCode() != 0) throw new IOException(answer.errorMessage());
        List<List<String>> acls = new ArrayList<>();
        answer.resources().forEach(resource -> resource.acls().forEach(acl -> acls.add(List.of(
            ResourceType.fromCode(resource.resourceType()).name().toLowerCase(Locale.ROOT).replace('_', '-') + ":" + resource.resourceName(),
            acl.principal(), AclOperation.fromCode(acl.operation()).name(), AclPermissionType.fromCode(acl.permissionType()).name()))));
        acls.sort((left, right) -> left.toString().compareTo(right.toString()));
        return acls;
    }
}
