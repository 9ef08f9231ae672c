"""The znodes that every broker creates, if missing, before it registers (KafkaZkClient.createTopLevelPaths)."""

from collections.abc import Callable
from typing import Any

from fencepost.model.protocol import zookeeper as zk
from fencepost.model.zk_controller.kafka_zk_client import KafkaZkClient, ZkOutcome
from fencepost.model.zk_controller.znodes import PERSISTENT_PATHS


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
    client.request_all([zk.CreateOp(path, None) for path in paths], _on_created, client, paths, callback, context)


def _on_created(
    outcomes: list[ZkOutcome], client: KafkaZkClient, paths: tuple[str, ...], callback: Callable[..., None],
    context: tuple[Any, ...],
) -> None:
    """Retry on NONODE: if the creation of a parent was lost and resent, its children arrived too early."""
    found = [outcome.result.error for outcome in outcomes if outcome.result.error not in (None, zk.NODEEXISTS)]
    if zk.NONODE in found:
        _create(client, paths, callback, context)
    else:
        callback(found[0] if found else None, *context)
