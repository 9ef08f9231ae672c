"""How many nodes a cluster has, their ids and their racks."""

from dataclasses import dataclass

FIRST_CONTROLLER_ID = 101
FIRST_ZOOKEEPER_ID = 201
FIRST_CLIENT_ID = 1001
MAX_ZOOKEEPERS = 7


@dataclass(frozen=True, slots=True)
class Shape:
    """How many nodes of each kind; `combined` makes each of the `controllers` a broker too.

    KRaft mode has no ZooKeeper servers, and ZooKeeper mode no controllers but the brokers.
    own_broker_ids, own_controller_ids: the ids of a user's own nodes, one for each; without them nodes are counted.
    racks: `broker.rack` of each broker in the order of `broker_ids`, None for one without; empty without racks.
    controller_racks, zookeeper_racks: the same for isolated controllers and ZooKeeper servers. Only faults use them.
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
        """Combined nodes are the first brokers; isolated controllers count from 101."""
        if self.combined:
            return self.broker_ids()[:self.controllers]
        return self.own_controller_ids or tuple(range(FIRST_CONTROLLER_ID, FIRST_CONTROLLER_ID + self.controllers))

    def broker_ids(self) -> tuple[int, ...]:
        """Brokers count from 1."""
        return self.own_broker_ids or tuple(range(1, 1 + self.brokers))

    def zookeeper_ids(self) -> tuple[int, ...]:
        """ZooKeeper servers count from 201."""
        return tuple(range(FIRST_ZOOKEEPER_ID, FIRST_ZOOKEEPER_ID + self.zookeepers))

    def client_ids(self) -> tuple[int, ...]:
        """Clients' nodes count from 1001."""
        return tuple(range(FIRST_CLIENT_ID, FIRST_CLIENT_ID + self.clients))

    def node_racks(self) -> dict[int, str]:
        """Node id -> rack, for the nodes that have one."""
        groups = ((self.broker_ids(), self.racks), (self.controller_ids(), self.controller_racks),
                  (self.zookeeper_ids(), self.zookeeper_racks))
        return {node: rack for ids, racks in groups for node, rack in zip(ids, racks, strict=False) if rack is not None}

    def rack_members(self) -> dict[str, tuple[int, ...]]:
        """Rack -> the ids of its nodes; both are sorted."""
        racks = self.node_racks()
        return {name: tuple(node for node in sorted(racks) if racks[node] == name)
                for name in sorted(set(racks.values()))}
