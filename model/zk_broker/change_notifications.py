"""Reads configurations and ACLs from ZooKeeper, at start-up and after each change notification.

Notifications are sequential znodes, and each process remembers the last one that it handled. A new session lists them
again, because the old session's watch is gone. A read returns the znode's current data. So a change may be seen before
its own notification is handled, but never later than the next notification for the same entity.

Source: ZkNodeChangeNotificationListener, ZkConfigManager, AclAuthorizer.
"""

from collections.abc import Callable
from typing import Any

from fencepost.model.broker.receipts import observe_settings
from fencepost.model.protocol import zookeeper as zk
from fencepost.model.zk_broker.metadata_cache import MetadataCache
from fencepost.model.zk_controller import znodes
from fencepost.model.zk_controller.kafka_zk_client import KafkaZkClient, ZkOutcome, ignore_results

#: Called when unclean election becomes enabled for a topic, or (None) by a broker setting.
OnUnclean = Callable[[str | None], None]
_UNCLEAN = "unclean.leader.election.enable"


class ChangeNotifications:
    """Keeps the cache's configurations and ACLs up to date; begin with `load`."""

    def __init__(self, client: KafkaZkClient, cache: MetadataCache, on_unclean: OnUnclean) -> None:
        self._client = client
        self._cache = cache
        self._on_unclean = on_unclean
        #: The parent znode of the notifications -> the sequence number of the last one handled.
        self._seen = {znodes.CONFIG_CHANGES: -1, znodes.ACL_CHANGES: -1}
        #: The reads that the session expiry interrupted.
        self._unread: list[tuple[Callable[..., None], tuple[Any, ...]]] = []
        client.session_listeners.append(self)

    def load(self, callback: Callable[..., None], *context: Any) -> None:
        """Read everything once, then call `callback(*context)`. Notifications are watched from before the read."""
        for parent in self._seen:
            self._client.child_handlers[parent] = self._on_children
        listings = [zk.GetChildrenOp(parent) for parent in self._seen]
        listings += [zk.GetChildrenOp(znodes.TOPIC_CONFIGS), zk.GetChildrenOp(znodes.BROKER_CONFIGS)]
        listings += [zk.GetChildrenOp(path) for path in znodes.ACL_PARENTS]
        self._client.request_all(listings, self._read_all, callback, context)

    def _read_all(self, outcomes: list[ZkOutcome], callback: Callable[..., None], context: tuple[Any, ...]) -> None:
        if any(outcome.result.error == zk.SESSIONEXPIRED for outcome in outcomes):
            self._unread.append((self.load, (callback, *context)))
            return
        for parent, outcome in zip(self._seen, outcomes, strict=False):
            numbers = [_number(name) for name in outcome.result.value or ()]
            self._seen[parent] = max([self._seen[parent], *numbers])
        paths = [
            f"{outcome.operation.path}/{name}"
            for outcome in outcomes[len(self._seen) :]
            if isinstance(outcome.operation, zk.GetChildrenOp)
            for name in outcome.result.value or ()
        ]
        self._read(paths, callback, *context)

    def read_topics(self, topics: list[str], callback: Callable[..., None], *context: Any) -> None:
        """Read these topics' configurations, then `callback(*context)`."""
        paths = [znodes.config_path("topic", topic) for topic in topics]
        self._client.request_all([zk.GetDataOp(path) for path in paths], self._on_topics, paths, callback, context)

    def must_read_again(self, outcomes: list[ZkOutcome]) -> bool:
        """A server that lags may lack a new topic's znode, and no notification follows a creation."""
        return any(outcome.result.error == zk.NONODE for outcome in outcomes)

    def _on_topics(
        self, outcomes: list[ZkOutcome], paths: list[str], callback: Callable[..., None], context: tuple[Any, ...]
    ) -> None:
        if self.must_read_again(outcomes):
            self._client.request_all([zk.SyncOp(znodes.TOPIC_CONFIGS)], ignore_results)
            self._read(paths, callback, *context)
        else:
            self._take(outcomes, paths, callback, context)

    # --- notifications ------------------------------------------------------------------------------------------------

    def before_initializing_session(self, proceed: Callable[[], None]) -> None:
        proceed()

    def after_initializing_session(self) -> None:
        """Repeat the interrupted reads, and list the notifications that were written while no watch was set."""
        unread, self._unread = self._unread, []
        for read, arguments in unread:
            read(*arguments)
        for parent in self._seen:
            if parent in self._client.child_handlers:
                self._list(parent)

    def _on_children(self, event: zk.WatchEvent) -> None:
        if event.type == zk.CHILD:
            self._list(event.path)

    def _list(self, parent: str) -> None:
        self._client.request_all([zk.GetChildrenOp(parent)], self._read_new, parent)

    def _read_new(self, outcomes: list[ZkOutcome], parent: str) -> None:
        new = [name for name in sorted(outcomes[0].result.value or ()) if _number(name) > self._seen[parent]]
        if new:
            self._client.request_all(
                [zk.GetDataOp(f"{parent}/{name}") for name in new], self._read_changed, parent, _number(new[-1])
            )

    def _read_changed(self, outcomes: list[ZkOutcome], parent: str, number: int) -> None:
        if any(outcome.result.error == zk.SESSIONEXPIRED for outcome in outcomes):
            return  # the new session lists them again
        self._seen[parent] = max(self._seen[parent], number)
        found = [outcome.result.value for outcome in outcomes if outcome.result.value is not None]
        self._read(list(dict.fromkeys(znodes.announced_path(data) for data in found)), _nothing)

    # --- reading ------------------------------------------------------------------------------------------------------

    def _read(self, paths: list[str], callback: Callable[..., None], *context: Any) -> None:
        if paths:
            self._client.request_all([zk.GetDataOp(path) for path in paths], self._take, paths, callback, context)
        else:
            callback(*context)

    def _take(
        self, outcomes: list[ZkOutcome], paths: list[str], callback: Callable[..., None], context: tuple[Any, ...]
    ) -> None:
        again = []
        for path, outcome in zip(paths, outcomes, strict=True):
            if outcome.result.error == zk.SESSIONEXPIRED:
                again.append(path)
            else:
                self._observe(path, outcome.result.value)
                self._keep(path, outcome.result)
        if again:
            self._unread.append((self._read, (again, callback, *context)))
        else:
            callback(*context)

    def _observe(self, path: str, znode: Any) -> None:
        node, entries = self._client.node, () if znode is None else znode.entries
        if path.startswith(f"{znodes.ACLS}/"):
            node.observe("acls-received", ":".join(path.split("/")[-2:]), {"acls": list(map(list, entries))})
        else:
            observe_settings(node, *_resource(path), dict(entries))

    def _keep(self, path: str, result: zk.ZkResult) -> None:
        kind, name = path.split("/")[-2:]
        if path.startswith(f"{znodes.ACLS}/"):
            self._cache.set_acls(kind, name, result.value, -1 if result.stat is None else result.stat.mzxid)
            return
        resource_type, resource_name = _resource(path)
        before = self._cache.config(resource_type, resource_name, _UNCLEAN)
        self._cache.set_config(resource_type, resource_name, result.value)
        if before != "true" and self._cache.config(resource_type, resource_name, _UNCLEAN) == "true":
            self._on_unclean(resource_name if resource_type == "topic" else None)


def _resource(path: str) -> tuple[str, str]:
    """Return the type and the name of the resource whose settings a znode has."""
    kind, name = path.split("/")[-2:]
    return kind.removesuffix("s"), "" if name == znodes.DEFAULT_ENTITY else name


def _number(name: str) -> int:
    """A sequential znode's number."""
    return int(name.rpartition("_")[2])


def _nothing() -> None:
    """Do nothing: the read has already updated the cache."""
