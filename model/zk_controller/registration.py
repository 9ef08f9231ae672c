"""A broker's registration in /brokers/ids (KafkaZkClient.registerBroker, CheckedEphemeral).

One multi creates the ephemeral znode and sets its data. Its czxid is the broker epoch. If the znode already exists, the
action depends on its owner:

- This process's previous session, whose znodes sometimes linger (ZOOKEEPER-2985): delete the znode and create it again.
- The current session: keep it, because our own create succeeded and its response was lost.
- Any other session, such as this broker's previous process or another with the same id: fail.
"""

from collections.abc import Callable
from typing import Any

from fencepost.model.kernel.node import Node
from fencepost.model.protocol import zookeeper as zk
from fencepost.model.zk_controller.kafka_zk_client import KafkaZkClient, ZkOutcome
from fencepost.model.zk_controller.znodes import BrokerZnode, broker_path

#: The actions for a znode that already exists.
RECREATE, ADOPT, REFUSE = "recreate", "adopt", "refuse"


class BrokerRegistrar:
    """Registers one broker process, at its start and after every session expiry.

    broker_epoch: the epoch of the last registration; -1 before the first.
    listeners: called with each new broker epoch.
    """

    def __init__(self, node: Node, client: KafkaZkClient, incarnation_id: str) -> None:
        self._node = node
        self._client = client
        self._path = broker_path(node.node_id)
        self._data = BrokerZnode(node.node_id, incarnation_id)
        self._registered_session = 0
        self.broker_epoch = -1
        self.listeners: list[Callable[[int], None]] = []

    def register(self, callback: Callable[..., None], *context: Any) -> None:
        """Register, then call `callback(error, *context)`.

        The error is None, NODEEXISTS if another session owns the znode, or the error of an expired session.
        """
        operations = (zk.CreateOp(self._path, self._data, ephemeral=True), zk.SetDataOp(self._path, self._data, 0))
        self._client.request_all([zk.MultiOp(operations)], self._on_created, callback, context)

    def _on_created(self, outcomes: list[ZkOutcome], callback: Callable[..., None], context: tuple[Any, ...]) -> None:
        result = outcomes[0].result
        if result.error == zk.NODEEXISTS:
            self._client.request_all([zk.GetDataOp(self._path)], self._on_found, callback, context)
        elif result.error is None and result.results is not None and result.results[1].stat is not None:
            self._succeed(result.results[1].stat, callback, context)
        else:
            callback(result.error, *context)

    def _on_found(self, outcomes: list[ZkOutcome], callback: Callable[..., None], context: tuple[Any, ...]) -> None:
        result = outcomes[0].result
        if result.error == zk.NONODE:
            self.register(callback, *context)
        elif result.error is not None or result.stat is None:
            callback(result.error, *context)
        else:
            found = self.action_for_existing(result.stat.ephemeral_owner)
            if found == RECREATE:
                self._client.request_all([zk.DeleteOp(self._path)], self._on_deleted, callback, context)
            elif found == ADOPT:
                self._succeed(result.stat, callback, context)
            else:
                callback(zk.NODEEXISTS, *context)

    def action_for_existing(self, owner: int) -> str:
        """Choose the action for a znode that the session `owner` holds (KAFKA-7165)."""
        if owner == self._client.session_id:
            return ADOPT
        return RECREATE if owner == self._registered_session and owner != 0 else REFUSE

    def _on_deleted(self, outcomes: list[ZkOutcome], callback: Callable[..., None], context: tuple[Any, ...]) -> None:
        if outcomes[0].result.error in (None, zk.NONODE):
            self.register(callback, *context)
        else:
            callback(outcomes[0].result.error, *context)

    def _succeed(self, stat: zk.Stat, callback: Callable[..., None], context: tuple[Any, ...]) -> None:
        self._registered_session = self._client.session_id
        self.broker_epoch = stat.czxid
        value = {
            "incarnation_id": self._data.incarnation_id,
            "session": self._registered_session,
            "owner": stat.ephemeral_owner,
        }
        self._node.observe("broker-registered", value=value, broker_epoch=self.broker_epoch)
        self._node.at_point("broker.registered")
        for listener in self.listeners:
            listener(self.broker_epoch)
        callback(None, *context)
