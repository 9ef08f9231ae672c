"""The real testbed of ZooKeeper mode."""

from collections.abc import Callable

from kazoo.client import KazooClient
from real_side.control_wire import controlled_shutdown, stop_replica

from testbeds.base import PendingRequest
from testbeds.real_kraft import RealRequest, RealTestbed, create_topic_request, named
from testbeds.zk import CONTROLLER, Change, ZkTestbed
from testbeds.zk_log import TransactionLog
from testbeds.zk_nodes import ZkNodes


class RealZkTestbed(RealTestbed, ZkTestbed):
    """Real brokers, and the transaction log of a real ZooKeeper."""

    def __init__(self, nodes: ZkNodes) -> None:
        ZkTestbed.__init__(self)
        self._nodes = nodes
        self._log = TransactionLog(nodes.zookeeper_data)
        self.brokers = tuple(nodes.broker_ports)

    def act(self, act: str, node: int) -> None:
        self._nodes.act(act, node)

    def answers(self, node: int) -> bool:
        return self._nodes.answers(node)

    def port_of(self, broker: int) -> int:
        return self._nodes.broker_ports[broker]

    def committed(self) -> list[Change]:
        return self._log.changes()

    def request_topic(self, broker: int, topic: str, replicas: tuple[int, ...]) -> PendingRequest[str]:
        return RealRequest(
            self.port_of(broker),
            create_topic_request(topic, replicas),
            named(lambda answer: answer.topics[0].error_code),
        )

    def lose_answer(self, broker: int, path: str) -> Callable[[], bool]:
        proxy = self._nodes.proxies[broker]
        proxy.lose_answer(path)
        return lambda: proxy.has_lost

    def keep_session_alive(self, broker: int) -> Callable[[], None]:
        return self._nodes.proxies[broker].hold_sessions()

    def runs(self, broker: int) -> bool:
        return self._nodes.answers(broker)

    def stop_replica(
        self, broker: int, controller: int, controller_epoch: int, broker_epoch: int, topic: str, delete: bool
    ) -> str:
        return stop_replica(self.port_of(broker), controller, controller_epoch, broker_epoch, topic, delete)

    def controlled_shutdown(self, receiver: int, broker: int, broker_epoch: int) -> str:
        return controlled_shutdown(self.port_of(receiver), broker, broker_epoch)

    def delete_controller(self) -> None:
        client = KazooClient(f"127.0.0.1:{self._nodes.zookeeper_port}")
        client.start()
        try:
            client.delete(CONTROLLER)
        finally:
            client.stop()
            client.close()
