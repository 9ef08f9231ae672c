"""The real testbed of a migration."""

import json
import re
from base64 import b64decode
from datetime import timedelta
from typing import Any

from kazoo.exceptions import NoNodeError
from real_side.administrator import Administrator, error_name
from real_side.controller import RealController
from steps.controller import Step

from fencepost.harness.engines.servers.connection.wire import Connection, schema
from fencepost.harness.engines.servers.observation.metadata_records import MetadataSchemas
from fencepost.model.zk_controller import znodes
from testbeds.migration import COMPARED_PATHS, MigrationTestbed
from testbeds.migration_nodes import CONTROLLER_ID, MigrationNodes
from testbeds.real_kraft import RealTestbed
from testbeds.zk_nodes import BROKERS

#: The broker id that the quorum writes into /latest_producer_id_block.
NO_BROKER = -1
#: The driver's log line for a change of state. The model's driver begins as INACTIVE.
_STATE = re.compile(r"transitioning from (?!UNINITIALIZED)[A-Z_]+ to ([A-Z_]+) state")


class RealMigrationTestbed(RealTestbed, MigrationTestbed):
    """Real brokers, a real controller and a real ZooKeeper."""

    def __init__(self, nodes: MigrationNodes, schemas: MetadataSchemas) -> None:
        MigrationTestbed.__init__(self)
        self._nodes = nodes
        self._schemas = schemas
        self._log: RealController | None = None
        self.brokers, self.controller = BROKERS, CONTROLLER_ID

    def act(self, act: str, node: int) -> None:
        self._nodes.act(act, node)
        if node == self.controller and act == "start":
            self._nodes.await_controller()
            connection = self._nodes.stack.enter_context(Connection(self._nodes.controller_port))
            if self._log is None:
                self._log = RealController(connection, self._schemas)
                self._records += self._log.first_records
            else:
                self._log.reconnect(connection)

    def answers(self, node: int) -> bool:
        return self._nodes.answers(node)

    def port_of(self, broker: int) -> int:
        return self._nodes.broker_ports[broker]

    def set_up(self, node: int, mode: str) -> None:
        self._nodes.modes[node] = mode

    def administer(self, broker: int, step: Step) -> str:
        with Connection(self.port_of(broker)) as connection:
            return Administrator(connection).do(step)[0] or "ok"

    def first_producer_id(self, broker: int) -> int:
        request = schema("init_producer_id", 4).InitProducerIdRequest(
            transactional_id=None, transaction_timeout=timedelta(seconds=60), producer_id=-1, producer_epoch=-1
        )
        while (answer := self.ask(broker, self.port_of(broker), request)) is None or error_name(answer.error_code):
            self.let_time_pass()
        return int(answer.producer_id)

    def driver_states(self) -> list[str]:
        return [found[1] for line in self._nodes.log_lines(self.controller) if (found := _STATE.search(line))]

    def tree(self) -> dict[str, tuple[Any, bool]]:
        found: dict[str, tuple[Any, bool]] = {}
        left = list(COMPARED_PATHS)
        while left:
            path = left.pop()
            try:
                held, stat = self._nodes.zookeeper.retry(self._nodes.zookeeper.get, path)
                left += [
                    f"{path}/{name}" for name in self._nodes.zookeeper.retry(self._nodes.zookeeper.get_children, path)
                ]
            except NoNodeError:
                continue
            data = _data(path, held)
            if data is not None:
                found[_path(path)] = (data, stat.ephemeralOwner != 0)
        return found

    def new_records(self) -> tuple[tuple[object, ...], ...]:
        return () if self._log is None else self._log.new_records()

    def last_offset(self) -> int:
        return -1 if self._log is None else self._log.last_offset


# --- znodes as the model has them -------------------------------------------------------------------------------------


def _path(path: str) -> str:
    """Return the path as the model writes it, with the ACL's resource type in lower case."""
    if path.startswith(f"{znodes.ACLS}/"):
        _, root, kind, *name = path.split("/")
        return "/".join(("", root, kind.lower(), *name))
    return path


def _data(path: str, data: bytes) -> Any:
    if path == znodes.CONTROLLER_EPOCH:
        return data.decode()
    held = json.loads(data) if data else None
    if not held:
        return None
    if path == znodes.CONTROLLER:
        return znodes.ControllerZnode(held["brokerid"], held.get("kraftControllerEpoch", -1))
    if path == znodes.MIGRATION:
        return znodes.MigrationZnode(**{name: held[name] for name in znodes.MigrationZnode._fields})
    if path == znodes.PRODUCER_ID_BLOCK:
        first, size = int(held["block_start"]), int(held["block_end"]) - int(held["block_start"]) + 1
        if held["broker"] == NO_BROKER:  # the quorum writes the block that comes next; the model's writes the last one
            first -= size
        return znodes.ProducerIdBlockZnode(held["broker"], first, size)
    if path.startswith(f"{znodes.BROKER_IDS}/"):
        return znodes.BrokerZnode(int(path.rpartition("/")[2]), "")
    if path.startswith(f"{znodes.CONFIG}/"):
        return znodes.ConfigZnode(tuple(sorted((name, _setting(value)) for name, value in held["config"].items())))
    if path.startswith(f"{znodes.ACLS}/"):
        return znodes.AclZnode(
            tuple(
                sorted(
                    (acl["principal"], acl["operation"].upper(), acl["permissionType"].upper()) for acl in held["acls"]
                )
            )
        )
    if path.endswith("/state"):
        return znodes.PartitionStateZnode(
            held["leader"], held["leader_epoch"], held["controller_epoch"], tuple(held["isr"])
        )
    return znodes.TopicZnode(
        held["topic_id"], *map(_assignment, (held["partitions"], held["adding_replicas"], held["removing_replicas"]))
    )


def _setting(value: str) -> str:
    """Return the value in the model's form: only the salt of a credential, and a quota without ".0"."""
    salt = re.match("salt=([^,]*)", value)
    return b64decode(salt[1]).decode() if salt else value.removesuffix(".0")


def _assignment(replicas: dict[str, list[int]]) -> tuple[tuple[int, tuple[int, ...]], ...]:
    return tuple(sorted((int(partition), tuple(members)) for partition, members in replicas.items()))
