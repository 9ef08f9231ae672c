"""The znodes that every broker creates, if missing, before it registers (KafkaZkClient.createTopLevelPaths).

Kafka tries to create each path at every start, and ZooKeeper logs each failed attempt. As a shortcut, the model
lists the parents, and creates the missing paths in one multi. The resulting znodes are the same.
"""

from collections.abc import Callable
from typing import Any

from fencepost.model.protocol import zookeeper as zk
from fencepost.model.zk_controller.kafka_zk_client import KafkaZkClient, ZkOutcome
from fencepost.model.zk_controller.znodes import PERSISTENT_PATHS
from fencepost.model.zookeeper.paths import name_of, parent_of

_PARENTS = tuple(dict.fromkeys(map(parent_of, PERSISTENT_PATHS)))


def create_persistent_paths(client: KafkaZkClient, callback: Callable[..., None], *context: Any) -> None:
    """Create the missing paths, then call `callback(error or None, *context)`."""
    if client.node.simulation.takes_shortcuts:
        client.request_all([zk.GetChildrenOp(parent) for parent in _PARENTS], _on_listed, client, callback, context)
    else:
        client.request_all([zk.CreateOp(path, None) for path in PERSISTENT_PATHS], _on_tried, callback, context)


def _on_tried(outcomes: list[ZkOutcome], callback: Callable[..., None], context: tuple[Any, ...]) -> None:
    errors = (outcome.result.error for outcome in outcomes)
    callback(next((error for error in errors if error not in (None, zk.NODEEXISTS)), None), *context)


def _on_listed(
    outcomes: list[ZkOutcome], client: KafkaZkClient, callback: Callable[..., None], context: tuple[Any, ...]
) -> None:
    errors = [outcome.result.error for outcome in outcomes if outcome.result.error not in (None, zk.NONODE)]
    children = {parent: outcome.result.value or () for parent, outcome in zip(_PARENTS, outcomes, strict=True)}
    missing = [path for path in PERSISTENT_PATHS if name_of(path) not in children[parent_of(path)]]
    if errors or not missing:
        callback(errors[0] if errors else None, *context)
    else:
        creation = zk.MultiOp(tuple(zk.CreateOp(path, None) for path in missing))
        client.request_all([creation], _on_created, client, callback, context)


def _on_created(
    outcomes: list[ZkOutcome], client: KafkaZkClient, callback: Callable[..., None], context: tuple[Any, ...]
) -> None:
    """List again if the lists were outdated: another process or a lost attempt was first, or a parent is missing."""
    error = outcomes[0].result.error
    if error in (zk.NODEEXISTS, zk.NONODE):
        create_persistent_paths(client, callback, *context)
    else:
        callback(error, *context)
