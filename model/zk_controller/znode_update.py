"""A read-modify-write of a znode by compare-and-set, retried on conflict."""

from collections.abc import Callable
from typing import Any

from fencepost.model.protocol import zookeeper as zk
from fencepost.model.zk_controller.kafka_zk_client import KafkaZkClient, ZkOutcome

#: (current data or None, *arguments) -> the new data, None to delete the znode, or KEEP.
Change = Callable[..., Any]

#: Returned by a change if nothing must be written.
KEEP = object()


class ZnodeUpdate:
    """One update. Start it with `run`; it calls `done(error or None, zxid or -1, *context)` exactly once.

    The read may be stale, because any server of the ensemble can serve it. The write checks the znode's version, and
    starts again on a conflict. A change that returns KEEP relies on the possibly stale read.
    """

    __slots__ = ("_arguments", "_change", "_client", "_context", "_done", "_path")

    def __init__(
        self,
        client: KafkaZkClient,
        path: str,
        change: Change,
        arguments: tuple[Any, ...],
        done: Callable[..., None],
        context: tuple[Any, ...],
    ) -> None:
        self._client = client
        self._path = path
        self._change = change
        self._arguments = arguments
        self._done = done
        self._context = context

    def run(self) -> None:
        """Read, then write."""
        self._client.request_all([zk.GetDataOp(self._path)], self._on_read)

    def must_read_after_connection_loss(self) -> bool:
        """Whether a write without a response starts again with the read. Kafka 3.9 repeats the write (ZK-LOST-SETTING).

        A recreated znode can have the old version. A stale read or a delayed first attempt can still overwrite it.
        """
        return True

    def _on_read(self, outcomes: list[ZkOutcome]) -> None:
        result = outcomes[0].result
        if result.error not in (None, zk.NONODE):
            self._done(result.error, -1, *self._context)
            return
        wanted = self._change(result.value, *self._arguments)
        if wanted is KEEP:
            self._done(None, -1 if result.stat is None else result.stat.mzxid, *self._context)
        else:
            resends = not self.must_read_after_connection_loss()
            self._client.request_all([self._write(wanted, result.stat)], self._on_written, resends=resends)

    def _write(self, wanted: Any, stat: zk.Stat | None) -> zk.Operation:
        if stat is None:
            return zk.CreateOp(self._path, wanted)
        return (
            zk.DeleteOp(self._path, stat.version) if wanted is None else zk.SetDataOp(self._path, wanted, stat.version)
        )

    def _on_written(self, outcomes: list[ZkOutcome]) -> None:
        result = outcomes[0].result
        is_gone = result.error == zk.NONODE and self._was_update(outcomes)
        if is_gone or result.error in (zk.BADVERSION, zk.NODEEXISTS, zk.CONNECTIONLOSS):
            self.run()
        else:
            self._done(result.error, -1 if result.stat is None else result.stat.mzxid, *self._context)

    @staticmethod
    def _was_update(outcomes: list[ZkOutcome]) -> bool:
        """Whether the write expected the znode to exist. NONODE for a create means a missing parent, an error."""
        return not isinstance(outcomes[0].operation, zk.CreateOp)
