"""Translates committed znode changes into the metadata records that a KRaft quorum would have written.

The checkers know committed metadata only as KRaft's records. For a real cluster on ZooKeeper, the changes come from the
ensemble's transaction logs. Example: a new znode /brokers/topics/orders becomes a TopicRecord.

`MetadataRecords` does that translation for the simulated ZooKeeper, and remembers the earlier state. So each real
change is converted into the simulation's form: a `SetDataTxn` with parsed data, or with None for a deletion.
"""

import json
import re
import uuid
from base64 import urlsafe_b64decode
from collections.abc import Iterable, Sequence
from typing import Any
from urllib.parse import unquote

from fencepost.harness.engines.servers.transaction_log import ZnodeChange
from fencepost.histories.acls import PREFIXED
from fencepost.histories.partition_names import stand_in_id
from fencepost.model.zk_controller import znodes
from fencepost.model.zk_controller.metadata_records import MetadataRecords
from fencepost.model.zookeeper.transactions import MultiTxn, SetDataTxn

_PARTITION_STATE = re.compile(rf"{znodes.TOPICS}/[^/]+/partitions/\d+/state")
_ACL = re.compile(rf"{znodes.ACLS}(?P<prefixed>-extended/prefixed)?/(?P<type>\w+)/(?P<name>[^/]+)")
_QUOTA = re.compile(rf"{znodes.CONFIG}/(users|clients)/[^/]+")


def metadata_records(changes: Iterable[ZnodeChange]) -> list[list[Any]]:
    """Return [offset, type, fields] for each creation and deletion of a topic, and each change of its settings.

    The offsets only number the records.
    """
    known = ZnodeRecords()
    of_topics = (
        change for change in changes if change.path.rpartition("/")[0] in (znodes.TOPICS, znodes.TOPIC_CONFIGS)
    )
    records = [record for change in of_topics for record in known.of([change])]
    return [[offset, kind, fields] for offset, (_, kind, fields) in enumerate(records)]


class ZnodeRecords:
    """Follows the znodes of topics, partitions, brokers and settings.

    has_all: also those of ACLs, quotas and producer ids, which only the rules of a migration read.
    """

    def __init__(self, has_all: bool = False) -> None:
        self._has_all = has_all
        self._known = MetadataRecords()
        #: The zxid with which each znode was created.
        self._created: dict[str, int] = {}

    def of(self, changes: Sequence[ZnodeChange]) -> list[list[Any]]:
        """Return [offset, type, fields] of the records for the changes of one transaction."""
        parts = []
        for change in changes:
            created = self._created.setdefault(change.path, change.zxid)
            if change.data is None:
                del self._created[change.path]
            further = _further_znode(change.path, change.data) if self._has_all else None
            path, znode = further or (change.path, _znode(change.path, change.data, created))
            parts.append(SetDataTxn(path, znode, change.version))
        records = self._known.apply(changes[0].zxid, MultiTxn(tuple(parts)))
        return [[offset, type(record).__name__, json.loads(json.dumps(record._asdict()))] for offset, record in records]


def partition_state(path: str, data: bytes) -> znodes.PartitionStateZnode | None:
    """Parse the state of a partition. Return None for any other znode."""
    if not _PARTITION_STATE.fullmatch(path):
        return None
    held = json.loads(data)
    return znodes.PartitionStateZnode(
        held["leader"], held["leader_epoch"], held["controller_epoch"], tuple(held["isr"])
    )


def _znode(path: str, data: bytes | None, created_zxid: int) -> object:
    """Parse a znode's JSON. Return None for a deletion, and for a znode that gives no record here."""
    folder, _, name = path.rpartition("/")
    if not data:
        return None
    if folder in (znodes.TOPIC_CONFIGS, znodes.BROKER_CONFIGS):
        return znodes.ConfigZnode(tuple(sorted(json.loads(data)["config"].items())))
    if folder == znodes.BROKER_IDS:
        return znodes.BrokerZnode(int(name), json.loads(data)["timestamp"])
    if folder == znodes.TOPICS:
        return _topic(json.loads(data), stand_in_id(created_zxid))
    return partition_state(path, data)


def quota_text(value: str | float) -> str:
    """Return a quota in one spelling. A broker writes `1000` to ZooKeeper, and a KRaft controller `1000.0`."""
    return repr(float(value))


def _further_znode(path: str, data: bytes | None) -> tuple[str, object] | None:
    """Return the model's path and content for the znode of an ACL, a quota or the producer ids. None for others."""
    if acl := _ACL.fullmatch(path):
        held = json.loads(data)["acls"] if data else ()
        entries = (
            (acl["principal"], _words(acl["operation"], "_").upper(), acl["permissionType"].upper()) for acl in held
        )
        name = acl["name"] + (PREFIXED if acl["prefixed"] else "")
        return znodes.acl_path(_words(acl["type"], "-").lower(), name), znodes.AclZnode(tuple(sorted(entries)))
    if _QUOTA.fullmatch(path):
        quotas = json.loads(data)["config"].items() if data else ()
        return unquote(path), znodes.ConfigZnode(tuple(sorted((name, quota_text(text)) for name, text in quotas)))
    if path == znodes.PRODUCER_ID_BLOCK and data:
        block = json.loads(data)
        first, last = int(block["block_start"]), int(block["block_end"])
        # A KRaft controller writes the block that comes next, without a broker.
        return path, znodes.ProducerIdBlockZnode(block["broker"], first, 0 if block["broker"] < 0 else last + 1 - first)
    return None


def _words(camel_case: str, separator: str) -> str:
    return re.sub(r"(?<=[a-z])(?=[A-Z])", separator, camel_case)


def _topic(held: dict[str, Any], stand_in: str) -> znodes.TopicZnode:
    replicas, adding, removing = (
        tuple(sorted((int(index), tuple(brokers)) for index, brokers in held.get(name, {}).items()))
        for name in ("partitions", "adding_replicas", "removing_replicas")
    )
    topic_id = held.get("topic_id")  # since 2.8
    # Kafka writes the id in base64 without padding.
    known_id = str(uuid.UUID(bytes=urlsafe_b64decode(f"{topic_id}=="))) if topic_id else stand_in
    return znodes.TopicZnode(known_id, replicas, adding, removing)
