"""The shape of a cluster: the number of nodes, their ids and their racks."""

from dataclasses import dataclass

from fencepost.histories.header import FIRST_CLIENT_ID

FIRST_CONTROLLER_ID = 101
FIRST_ZOOKEEPER_ID = 201
#: Kafka recommends three or five voters. The model is tested with up to seven.
MAX_CONTROLLERS = MAX_ZOOKEEPERS = 7


@dataclass(frozen=True, slots=True)
class Shape:
    """The number of nodes of each kind. With `combined`, each controller is also a broker.

    KRaft mode ignores `zookeepers`. ZooKeeper mode ignores `controllers`, because a broker is the controller.
    own_broker_ids, own_controller_ids: the ids from the user's files, one per node. If empty, nodes are numbered.
    racks: each broker's `broker.rack` or None, in the order of `broker_ids`. Empty if there are no racks.
    controller_racks, zookeeper_racks: the racks of isolated controllers and ZooKeeper servers. Only faults use them.
    """

    controllers: int = 3
    brokers: int = 3
    clients: int = 6
    combined: bool = False
    zookeepers: int = 3
    own_broker_ids: tuple[int, ...] = ()
    own_controller_ids: tuple[int, ...] = ()
    racks: tuple[str | None, ...] = ()
    controller_racks: tuple[str | None, ...] = ()
    zookeeper_racks: tuple[str | None, ...] = ()

    def controller_ids(self) -> tuple[int, ...]:
        """Return the ids of the first brokers if `combined`. Isolated controllers are numbered from 101 by default."""
        if self.combined:
            return self.broker_ids()[: self.controllers]
        return self.own_controller_ids or tuple(range(FIRST_CONTROLLER_ID, FIRST_CONTROLLER_ID + self.controllers))

    def broker_ids(self) -> tuple[int, ...]:
        """Return the brokers' ids, numbered from 1 by default."""
        return self.own_broker_ids or tuple(range(1, 1 + self.brokers))

    def zookeeper_ids(self) -> tuple[int, ...]:
        """Return the ZooKeeper servers' ids, numbered from 201."""
        return tuple(range(FIRST_ZOOKEEPER_ID, FIRST_ZOOKEEPER_ID + self.zookeepers))

    def client_ids(self) -> tuple[int, ...]:
        """Return the clients' node ids, numbered from 1001."""
        return tuple(range(FIRST_CLIENT_ID, FIRST_CLIENT_ID + self.clients))

    def node_racks(self) -> dict[int, str]:
        """Node id -> rack, for the nodes that have one."""
        groups = (
            (self.broker_ids(), self.racks),
            (self.controller_ids(), self.controller_racks),
            (self.zookeeper_ids(), self.zookeeper_racks),
        )
        return {node: rack for ids, racks in groups for node, rack in zip(ids, racks, strict=False) if rack is not None}

    def rack_members(self) -> dict[str, tuple[int, ...]]:
        """Rack -> the ids of its nodes; both are sorted."""
        racks = self.node_racks()
        return {
            name: tuple(node for node in sorted(racks) if racks[node] == name) for name in sorted(set(racks.values()))
        }
