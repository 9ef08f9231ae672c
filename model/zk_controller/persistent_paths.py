"""The znodes that every broker creates, if missing, before it registers (KafkaZkClient.createTopLevelPaths).

A simplification: Kafka tries to create each path at every start, and ZooKeeper logs each failed attempt. The model
lists the parents, and creates the missing paths in one multi. The resulting znodes are the same.
"""

from collections.abc import Callable
from typing import Any

from fencepost.model.protocol import zookeeper as zk
from fencepost.model.zk_controller.kafka_zk_client import KafkaZkClient, ZkOutcome
from fencepost.model.zk_controller.znodes import PERSISTENT_PATHS
from fencepost.model.zookeeper.paths import name_of, parent_of


def create_persistent_paths(client: KafkaZkClient, callback: Callable[..., None], *context: Any) -> None:
    """Create the missing paths, then call `callback(error or None, *context)`."""
    _create(client, PERSISTENT_PATHS, callback, context)


def create_chroot(client: KafkaZkClient, chroot: str, callback: Callable[..., None], *context: Any) -> None:
    """Create the cluster's chroot path. The client must not have a chroot itself."""
    names = chroot.strip("/").split("/")
    paths = tuple("/" + "/".join(names[:depth]) for depth in range(1, len(names) + 1))
    _create(client, paths, callback, context)


def _create(
    client: KafkaZkClient, paths: tuple[str, ...], callback: Callable[..., None], context: tuple[Any, ...]
) -> None:
    parents = list(dict.fromkeys(map(parent_of, paths)))
    listings = [zk.GetChildrenOp(parent) for parent in parents]
    client.request_all(listings, _on_listed, parents, client, paths, callback, context)


def _on_listed(
    outcomes: list[ZkOutcome],
    parents: list[str],
    client: KafkaZkClient,
    paths: tuple[str, ...],
    callback: Callable[..., None],
    context: tuple[Any, ...],
) -> None:
    errors = [outcome.result.error for outcome in outcomes if outcome.result.error not in (None, zk.NONODE)]
    children = {parent: outcome.result.value or () for parent, outcome in zip(parents, outcomes, strict=True)}
    missing = tuple(zk.CreateOp(path, None) for path in paths if name_of(path) not in children[parent_of(path)])
    if errors or not missing:
        callback(errors[0] if errors else None, *context)
    else:
        client.request_all([zk.MultiOp(missing)], _on_created, client, paths, callback, context)


def _on_created(
    outcomes: list[ZkOutcome],
    client: KafkaZkClient,
    paths: tuple[str, ...],
    callback: Callable[..., None],
    context: tuple[Any, ...],
) -> None:
    """List again if the lists were outdated: another process or a lost attempt was first, or a parent is missing."""
    error = outcomes[0].result.error
    if error in (zk.NODEEXISTS, zk.NONODE):
        _create(client, paths, callback, context)
    else:
        callback(error, *context)
