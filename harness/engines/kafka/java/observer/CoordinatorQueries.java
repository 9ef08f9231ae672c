package fencepost.kafka;

import java.io.IOException;
import java.util.List;
import org.apache.kafka.common.message.DescribeTransactionsRequestData;
import org.apache.kafka.common.message.DescribeTransactionsResponseData;
import org.apache.kafka.common.message.ListGroupsRequestData;
import org.apache.kafka.common.message.ListGroupsResponseData;
import org.apache.kafka.common.message.ListTransactionsRequestData;
import org.apache.kafka.common.message.ListTransactionsResponseData;
import org.apache.kafka.common.message.OffsetFetchRequestData;
import org.apache.kafka.common.message.OffsetFetchRequestData.OffsetFetchRequestGroup;
import org.apache.kafka.common.message.OffsetFetchResponseData;

/**
 * Asks one broker for each transactional id and each offset that it coordinates, also those that no client uses any
 * more. The evidence takes the responses from the wire, and the rules compare them with that broker's logs.
 */
final class CoordinatorQueries {
    private CoordinatorQueries() {}

    static void send(Connection connection) {
        try {
            describeTransactions(connection);
            fetchOffsets(connection);
        } catch (IOException _) {
            // The clients' own requests show whether a coordinator has recovered.
        }
    }

    private static void describeTransactions(Connection connection) throws IOException {
        List<String> ids = connection.ask(new ListTransactionsRequestData(), 0, ListTransactionsResponseData::new)
            .transactionStates().stream().map(state -> state.transactionalId()).sorted().toList();
        if (!ids.isEmpty()) connection.ask(new DescribeTransactionsRequestData().setTransactionalIds(ids), 0, DescribeTransactionsResponseData::new);
    }

    private static void fetchOffsets(Connection connection) throws IOException {
        List<OffsetFetchRequestGroup> groups = connection.ask(new ListGroupsRequestData(), 4, ListGroupsResponseData::new)
            .groups().stream().map(group -> group.groupId()).sorted().map(id -> new OffsetFetchRequestGroup().setGroupId(id).setTopics(null)).toList();
        if (!groups.isEmpty()) connection.ask(new OffsetFetchRequestData().setGroups(groups).setRequireStable(true), 8, OffsetFetchResponseData::new);
    }
}
