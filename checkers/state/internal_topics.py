"""The topics that brokers create for themselves."""

from fencepost.histories.group_partitions import OFFSETS_TOPIC, SHARE_TOPIC, TRANSACTIONS_TOPIC
from fencepost.histories.tiered_storage import OF_METADATA_TOPIC, REMOTE_METADATA_TOPIC

#: Each of them, and the prefix of the brokers' settings for its size.
INTERNAL_TOPICS = {
    OFFSETS_TOPIC: "offsets.topic",
    TRANSACTIONS_TOPIC: "transaction.state.log",
    SHARE_TOPIC: "share.coordinator.state.topic",
    REMOTE_METADATA_TOPIC: OF_METADATA_TOPIC,
}
