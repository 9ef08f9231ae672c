"""A metadata image as rows of plain data, for the observation `derived-state`."""

from collections.abc import Iterable
from typing import Any

from fencepost.model.kernel.node import Node
from fencepost.model.metadata.image import MetadataImage


def image_rows(image: MetadataImage) -> dict[str, Any]:
    """Return the content of all tables. The name of a row is its table and its key, joined by slashes."""
    rows: dict[str, Any] = {}
    for broker_id, broker in image.brokers.items():
        rows[f"broker/{broker_id}"] = broker.broker_epoch
        rows[f"broker state/{broker_id}"] = [broker.incarnation_id, broker.fenced, broker.in_controlled_shutdown]
    rows.update((f"topic/{name}", topic_id) for name, topic_id in image.topics.items())
    rows.update((f"topic name/{topic_id}", name) for topic_id, name in image.topic_names.items())
    rows.update((f"partition count/{topic_id}", count) for topic_id, count in image.partition_counts.items())
    for (topic_id, index), state in image.partitions.items():
        name = f"{image.topic_names.get(topic_id)}-{index}/{topic_id}"
        rows[f"replicas/{name}"] = [list(state.replicas), list(state.adding_replicas), list(state.removing_replicas)]
        rows[f"leadership/{name}"] = [state.leader, state.leader_epoch, state.partition_epoch, list(state.isr)]
        if state.eligible_leader_replicas or state.last_known_elr:
            rows[f"elr/{name}"] = [list(state.eligible_leader_replicas), list(state.last_known_elr)]
    rows.update((f"config/{'/'.join(key)}", value) for key, value in image.configs.items())
    rows.update((f"acl/{'/'.join(acl)}", True) for acl in image.acls)
    rows.update((f"scalar/{name}", value) for name, value in image.scalars.items())
    rows.update(
        (f"offline/{broker_id}", [list(replica) for replica in replicas])
        for broker_id, replicas in image.offline_replicas.items()
    )
    return rows


def image_of(entries: Iterable[tuple[str, Any, Any]]) -> MetadataImage:
    """Return an image of these (table, key, value) entries. It serves only for its rows, and has no digest."""
    image = MetadataImage()
    for table, key, value in entries:
        getattr(image, table)[key] = value
    return image


def observe_image(node: Node, image: MetadataImage) -> None:
    """Record a KRaft image that has only committed records."""
    if node.simulation.reports_copies:
        node.observe("derived-state", value={"what": "image", "offset": image.next_offset, "rows": image_rows(image)})
