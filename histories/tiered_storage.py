"""The names of tiered storage (KIP-405) that brokers, faults and checkers share."""

from enum import IntEnum

from fencepost.histories.group_partitions import MASKED, group_partition

REMOTE_METADATA_TOPIC = "__remote_log_metadata"
#: The settings that switch it on for the brokers, and for one topic.
TIERED_BROKERS = "remote.log.storage.system.enable"
TIERED_TOPIC = "remote.storage.enable"
#: The prefix of the settings of the metadata topic.
OF_METADATA_TOPIC = "rlmm.config.remote.log.metadata.topic"
#: The value of local.retention.ms and local.retention.bytes that stands for the limit of the whole log.
AS_WHOLE_LOG = -2
#: After a recovery, so many rounds of copying and of retention must clear the backlog.
CATCH_UP_ROUNDS = 2
#: The node id of the simulated store. It lies between those of servers and of clients.
STORE_ID = 1000


class SegmentState(IntEnum):
    """The states of a remote segment, in their order. A record of the metadata topic is named `STATE segment`."""

    COPY_STARTED = 1
    COPY_FINISHED = 2
    DELETE_STARTED = 3
    DELETE_FINISHED = 4


def is_on(value: object) -> bool:
    """Return whether the value of a Boolean setting is true. None stands for a setting that is not set."""
    return str(value).strip().lower() == "true"


def metadata_partition(partition: str, partitions: int) -> int:
    """Return which of the metadata topic's partitions has the segments of a partition such as `orders-0`.

    Kafka hashes the topic's random id, so any partition can be the one. The model hashes the name.
    """
    return group_partition(partition, partitions, MASKED)
