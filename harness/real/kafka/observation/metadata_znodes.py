"""Translates committed znode changes into the metadata records that a KRaft quorum would have written.

The checkers know committed metadata only as KRaft's records. For a real cluster on ZooKeeper, the changes come from the
ensemble's transaction logs. Example: a new znode /brokers/topics/orders becomes a TopicRecord.

`MetadataRecords` does that translation for the simulated ZooKeeper, and remembers the earlier state. So each real
change is converted into the simulation's form: a `SetDataTxn` with parsed data, or with None for a deletion. The
offsets only number the records.
"""

import json
import uuid
from base64 import urlsafe_b64decode
from collections.abc import Iterable
from typing import Any

from fencepost.harness.real.zookeeper.transaction_log import ZnodeChange
from fencepost.model.zk_controller import znodes
from fencepost.model.zk_controller.metadata_records import MetadataRecords
from fencepost.model.zookeeper.transactions import SetDataTxn


def metadata_records(changes: Iterable[ZnodeChange]) -> list[list[Any]]:
    """Return [offset, type, fields] for each creation and deletion of a topic, and each change of its settings."""
    known = MetadataRecords()
    records = [
        record
        for path, data, version, zxid in changes
        if path.rpartition("/")[0] in (znodes.TOPICS, znodes.TOPIC_CONFIGS)
        for _, record in known.apply(zxid, SetDataTxn(path, _znode(path, data) if data else None, version))
    ]
    return [[offset, type(record).__name__, record._asdict()] for offset, record in enumerate(records)]


def _znode(path: str, data: bytes) -> znodes.TopicZnode | znodes.ConfigZnode:
    """Parse the JSON of a topic's znode or of its settings. The assignment of replicas is left out."""
    held = json.loads(data)
    if "config" in held:
        return znodes.ConfigZnode(tuple(sorted(held["config"].items())))
    topic_id = held.get("topic_id")  # since 2.8
    # Kafka writes the id in base64 without padding. In older releases the path stands for it.
    return znodes.TopicZnode(str(uuid.UUID(bytes=urlsafe_b64decode(f"{topic_id}=="))) if topic_id else path, ())
