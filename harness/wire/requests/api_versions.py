"""ApiVersions (18), and the table of all supported requests.

Like Kafka, a broker closes the connection after any other request or version, except for a newer ApiVersions.
"""

from typing import NamedTuple

from fencepost.harness.wire.broker.call import Call
from fencepost.harness.wire.broker.listener import Handler
from fencepost.harness.wire.broker.shared import SharedContext
from fencepost.harness.wire.requests import (
    acls,
    classic_groups,
    configs,
    consumer_groups,
    delete_records,
    describe_quorum,
    fetch,
    find_coordinator,
    group_administration,
    list_offsets,
    metadata,
    offsets,
    produce,
    replicas,
    topics,
    transaction_administration,
    transactions,
)
from fencepost.model.protocol import errors

PRODUCE, API_VERSIONS = 0, 18

#: The level of the feature metadata.version in Kafka 4.0.
_METADATA_VERSION = 25
#: Before this version of ApiVersions, clients fail on a feature whose lowest level is 0 (KAFKA-17011).
_LEVEL_0_VERSION = 4


class Api(NamedTuple):
    """A request and its supported versions. name: kio's. needs_kraft: Kafka on ZooKeeper does not have it."""

    key: int
    name: str
    min_version: int
    max_version: int
    handle: Handler
    needs_kraft: bool = False


def handle(call: Call) -> None:
    """Respond with the versions of each request, and the cluster's features."""
    apis = apis_of(call.context)
    if call.request.get("is_unsupported"):
        call.respond(error_code=errors.UNSUPPORTED_VERSION, api_keys=[_versions(apis[API_VERSIONS])])
        return
    if not all(map(_is_software_name, (call.request.get(f"client_software_{x}", "x") for x in ("name", "version")))):
        call.respond(error_code=errors.INVALID_REQUEST)
        return
    levels = (
        {}
        if call.context.mode != "kraft"
        else {
            "metadata.version": (_METADATA_VERSION, _METADATA_VERSION, _METADATA_VERSION),
            "group.version": (0, 1, 1),
            "transaction.version": (0, call.context.config.transaction_version, 2),
        }
    )
    call.respond(
        api_keys=list(map(_versions, apis.values())),
        finalized_features_epoch=max(0, call.broker.metadata_offset()),
        supported_features=tuple(
            {"name": name, "min_version": low, "max_version": high}
            for name, (low, _, high) in levels.items()
            if low or call.version >= _LEVEL_0_VERSION
        ),
        finalized_features=tuple(
            {"name": name, "min_version_level": level, "max_version_level": level}
            for name, (_, level, _) in levels.items()
            if level
        ),
    )


def _is_software_name(text: str) -> bool:
    return text.isascii() and text.replace("-", "").replace(".", "").isalnum() and text == text.strip("-.")


def _versions(api: Api) -> dict[str, int]:
    """Like Kafka 4, offer Produce from version 0. Otherwise older librdkafka does not compress (KAFKA-18659)."""
    min_version = 0 if api.key == PRODUCE else api.min_version
    return {"api_key": api.key, "min_version": min_version, "max_version": api.max_version}


APIS = (
    Api(PRODUCE, "produce", 3, 13, produce.handle),
    Api(1, "fetch", 4, 18, fetch.handle),
    Api(2, "list_offsets", 1, 11, list_offsets.handle),
    Api(3, "metadata", 0, 13, metadata.handle),
    Api(8, "offset_commit", 2, 10, offsets.handle_commit),
    Api(9, "offset_fetch", 1, 10, offsets.handle_fetch),
    Api(10, "find_coordinator", 0, 6, find_coordinator.handle),
    Api(11, "join_group", 0, 9, classic_groups.handle_join),
    Api(12, "heartbeat", 0, 4, classic_groups.handle_heartbeat),
    Api(13, "leave_group", 0, 5, classic_groups.handle_leave),
    Api(14, "sync_group", 0, 5, classic_groups.handle_sync),
    Api(15, "describe_groups", 0, 6, group_administration.handle_describe),
    Api(16, "list_groups", 0, 5, group_administration.handle_list),
    Api(API_VERSIONS, "api_versions", 0, 4, handle),
    Api(19, "create_topics", 2, 7, topics.handle_create),
    Api(20, "delete_topics", 1, 6, topics.handle_delete),
    Api(21, "delete_records", 0, 2, delete_records.handle),
    Api(22, "init_producer_id", 0, 5, transactions.handle_init_producer_id),
    Api(23, "offset_for_leader_epoch", 2, 4, list_offsets.handle_leader_epoch),
    Api(24, "add_partitions_to_txn", 0, 3, transactions.handle_add_partitions),
    Api(25, "add_offsets_to_txn", 0, 4, transactions.handle_add_offsets),
    Api(26, "end_txn", 0, 5, transactions.handle_end),
    Api(28, "txn_offset_commit", 0, 5, transactions.handle_offset_commit),
    Api(29, "describe_acls", 1, 3, acls.handle_describe),
    Api(30, "create_acls", 1, 3, acls.handle_create),
    Api(31, "delete_acls", 1, 3, acls.handle_delete),
    Api(32, "describe_configs", 1, 4, configs.handle_describe),
    Api(33, "alter_configs", 0, 2, configs.handle_alter),
    Api(35, "describe_log_dirs", 1, 4, replicas.handle_describe_log_dirs),
    Api(37, "create_partitions", 0, 3, topics.handle_create_partitions),
    Api(42, "delete_groups", 0, 2, group_administration.handle_delete),
    Api(43, "elect_leaders", 0, 2, replicas.handle_elect_leaders),
    Api(44, "incremental_alter_configs", 0, 1, configs.handle_alter),
    Api(45, "alter_partition_reassignments", 0, 1, replicas.handle_alter_reassignments),
    Api(46, "list_partition_reassignments", 0, 0, replicas.handle_list_reassignments),
    Api(47, "offset_delete", 0, 0, offsets.handle_delete),
    Api(55, "describe_quorum", 0, 2, describe_quorum.handle, needs_kraft=True),
    Api(60, "describe_cluster", 0, 2, metadata.handle_describe_cluster),
    Api(61, "describe_producers", 0, 0, transaction_administration.handle_describe_producers),
    Api(65, "describe_transactions", 0, 0, transaction_administration.handle_describe),
    Api(66, "list_transactions", 0, 1, transaction_administration.handle_list),
    Api(68, "consumer_group_heartbeat", 0, 1, consumer_groups.handle_heartbeat, needs_kraft=True),
    Api(69, "consumer_group_describe", 0, 1, consumer_groups.handle_describe, needs_kraft=True),
    Api(75, "describe_topic_partitions", 0, 0, metadata.handle_describe_topic_partitions, needs_kraft=True),
)


def apis_of(context: SharedContext) -> dict[int, Api]:
    """Return the requests that the cluster supports, by their keys."""
    return {api.key: api for api in APIS if context.mode == "kraft" or not api.needs_kraft}
