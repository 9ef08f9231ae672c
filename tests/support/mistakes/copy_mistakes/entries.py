"""The kinds of entries, from the model's own classes, and an entry of each kind from a correct run."""

from functools import cache
from types import ModuleType
from typing import Any, NamedTuple
from unittest.mock import patch

from fencepost.harness.engines.model.checked_execution import CheckedExecution
from fencepost.model.metadata import records
from fencepost.model.metadata.image import MetadataImage
from fencepost.model.protocol.raft import CONTROL_RECORDS
from fencepost.model.zk_controller import znodes
from fencepost.model.zookeeper.data_tree import DataTree
from mistakes.copy_mistakes.scenarios import SCENARIOS


def _classes(module: ModuleType) -> list[str]:
    return [name for name, one in vars(module).items() if isinstance(one, type) and one.__module__ == module.__name__]


RECORDS = (*_classes(records), *(kind.__name__ for kind in CONTROL_RECORDS))
OFFSET, VOTERS = "CommittedOffset", "VotersRecord"
ZNODES = (*_classes(znodes), "ControllerEpoch", OFFSET)
DROP, INVENT, ALTER = CHANGES = "drop", "invent", "alter"


class Sample(NamedTuple):
    """The last entry that a kind of record or znode has written. is_removed: it removed this value."""

    table: str
    key: Any
    value: Any
    is_removed: bool = False


class CorrectRun(NamedTuple):
    """The samples by their kind, and the nodes by their role, when a scenario has become quiet."""

    samples: dict[str, Sample]
    roles: dict[str, list[int]]


@cache
def correct_run(scenario: str) -> CorrectRun:
    samples: dict[str, Sample] = {}
    apply, store = MetadataImage.apply, DataTree._store

    def apply_and_note(image, record, offset, undo=None):
        changes = []
        apply(image, record, offset, changes)
        if undo is not None:
            undo += changes
        for table, key, before in changes:
            value = getattr(image, table).get(key)
            # These two tables are indexes of others.
            if table not in ("topic_names", "partition_counts") and (value, before) != (None, None):
                samples[type(record).__name__] = Sample(table, key, before if value is None else value, value is None)

    def store_and_note(tree, path, znode):
        last = znode or tree.get(path)
        kind = OFFSET if "/offsets/orders/" in path else type(last.data).__name__
        samples["ControllerEpoch" if path == znodes.CONTROLLER_EPOCH else kind] = Sample("nodes", path, last, not znode)
        store(tree, path, znode)

    with patch.object(MetadataImage, "apply", apply_and_note), patch.object(DataTree, "_store", store_and_note):
        execution = CheckedExecution(SCENARIOS[scenario].spec()).execution
        execution.run_until(SCENARIOS[scenario].quiet_us)
    cluster = execution.cluster
    roles = {**cluster.roles(), "broker": [1]}
    roles["standby-controller"] = [node for node in cluster.controllers if node not in roles["active-controller"]]
    roles["zookeeper-follower"] = [
        node for node in execution.header.zookeepers if node not in roles["zookeeper-leader"]
    ]
    if cluster.voters():
        samples[VOTERS] = Sample("voters", 0, None)
    for node, broker in cluster.running_brokers().items():
        for shard in broker.coordinator._shards.values():
            for key, value in shard.latest.items():
                samples.setdefault(OFFSET, Sample("offsets", key, value))
                roles["coordinator"] = [node]
    return CorrectRun(samples, roles)


def altered(value: Any) -> Any:
    """Return another value of the same shape."""
    match value:
        case bool():
            return not value
        case int():
            return value + 1
        case str():
            return value + "1"
        case tuple() if hasattr(value, "_fields"):
            # A registration repeats its key in its first field.
            field = next(
                (name for name in ("offset", "leader_epoch", "broker_epoch") if name in value._fields), value._fields[0]
            )
            return value._replace(**{field: altered(getattr(value, field))})
        case tuple() if value:
            return (*value[:-1], altered(value[-1]))
    return (("name", "value"),)


def damage(table: dict[Any, Any], sample: Sample, change: str, alter: Any = altered) -> bool:
    """Make the mistake in a table, and return whether that was possible. A dropped removal leaves the entry."""
    key, before = sample.key, dict(table)
    value = table.get(key, sample.value)
    if change == INVENT or (change == ALTER and value is True):  # An ACL is all key.
        if change == ALTER:
            table.pop(key, None)
        while key in table or key == sample.key:
            key = altered(key)
        table[key] = value
    elif change == ALTER:
        table[key] = alter(value)
    elif sample.is_removed and table.get(key) != sample.value:
        table[key] = sample.value
    else:
        table.pop(key, None)
    return table != before
