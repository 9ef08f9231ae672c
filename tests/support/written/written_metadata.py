"""Metadata records and actions of controllers, for a `WrittenHistory`."""

from written.written_history import WrittenHistory

REGISTRATION = {"in_controlled_shutdown": False, "fenced": True}


def register(broker: int, incarnation: str, epoch: int) -> tuple[str, dict]:
    return "RegisterBrokerRecord", {
        "broker_id": broker,
        "incarnation_id": incarnation,
        "broker_epoch": epoch,
        **REGISTRATION,
    }


def unregister(broker: int, epoch: int) -> tuple[str, dict]:
    return "UnregisterBrokerRecord", {"broker_id": broker, "broker_epoch": epoch}


def topic(name: str, topic_id: str) -> tuple[str, dict]:
    return "TopicRecord", {"name": name, "topic_id": topic_id}


def partition(topic_id: str, leader_epoch: int = 0, partition_epoch: int = 0) -> tuple[str, dict]:
    return "PartitionRecord", {
        "topic_id": topic_id,
        "partition": 0,
        "replicas": [11, 12],
        "isr": [11, 12],
        "leader": 11,
        "leader_epoch": leader_epoch,
        "partition_epoch": partition_epoch,
    }


def committed(*records: tuple[str, dict]) -> WrittenHistory:
    """The records are committed one by one, from offset 1 on, and applied by controller 1 and then by 2."""
    history = WrittenHistory()
    history.commit(100)
    for node in (1, 2):
        for offset, record in enumerate(records, 1):
            history.applied(node, offset + 1, f"image {offset}", (offset, *record))
    return history


def claim(history: WrittenHistory, node: int, epoch: int, next_offset: int = 10) -> None:
    value = {"next_offset": next_offset, "epoch_start_offset": 9}
    history.observe("controller-claimed", node, value, controller_epoch=epoch)


def write(history: WrittenHistory, node: int, epoch: int) -> None:
    value = {"base_offset": 10, "end_offset": 11, "records": [["TopicRecord", {}]]}
    history.observe("metadata-write", node, value, controller_epoch=epoch)
