"""Checks a ZooKeeper-mode broker's file against Kafka 3.9's preconditions for a migration to KRaft (KIP-866).

The sources are KafkaConfig.validateValues with zookeeper.metadata.migration.enable, and "ZooKeeper to KRaft Migration"
in Kafka's documentation. The settings that the operator adds for the migration, such as the quorum's address, are not
checked.
"""

from collections.abc import Iterator
from typing import NamedTuple

from fencepost.model.configuration.checked import GivenProperties
from fencepost.model.configuration.known import shown
from fencepost.model.configuration.node import NodeShape
from fencepost.model.configuration.values import STANDARD_AUTHORIZER, protocol_version

PROTOCOL_VERSION = "inter.broker.protocol.version"
#: The protocol versions that added migration, metadata transactions and directory assignment (KIP-858), and the version
#: that Kafka's documentation requires.
_MIGRATION, _TRANSACTIONS, _DIRECTORIES, _DOCUMENTED = (3, 4, 0), (3, 6, 1), (3, 7, 2), (3, 9, 0)
_UPGRADE = f"set {PROTOCOL_VERSION}=3.9 and restart the brokers first"
_OWN_ID = "set broker.id to the id in the broker's meta.properties, and reserved.broker.max.id to at least that number"


class Precondition(NamedTuple):
    """A setting that needs a change or attention before a migration.

    name: the property. setting: `name=value` as the user wrote it. origin: the file and line.
    blocks: Kafka refuses to migrate with it. problem: what Kafka does. remedy: what the user should do.
    """

    name: str
    setting: str
    origin: str
    blocks: bool
    problem: str
    remedy: str

    @property
    def line(self) -> str:
        """The precondition as one message."""
        return f"{self.origin}: {self.setting}: {self.problem}; {self.remedy}"


#: (property, blocks, problem, remedy)
_Found = Iterator[tuple[str, bool, str, str]]


def migration_preconditions(given: GivenProperties, node: NodeShape) -> list[Precondition]:
    """Return the preconditions that one broker's file does not meet. Blocking ones come first."""
    found = []
    for name, blocks, problem, remedy in (*_protocol(given, node), *_broker_id(given, node), *_for_kraft(given)):
        item = given.items.get(name)
        setting, origin = (name, given.source) if item is None else (shown(item), item.origin)
        found.append(Precondition(name, setting, origin, blocks, problem, remedy))
    return sorted(found, key=lambda precondition: not precondition.blocks)


def _protocol(given: GivenProperties, node: NodeShape) -> _Found:
    version = protocol_version(given.modelled.get(PROTOCOL_VERSION, "")) or _DOCUMENTED
    if version < _MIGRATION:
        yield PROTOCOL_VERSION, True, "a broker does not start in migration mode below 3.4", _UPGRADE
    elif version < _TRANSACTIONS:  # KAFKA-17457
        yield PROTOCOL_VERSION, True, "a controller of Kafka 3.9 does not begin a migration below 3.6", _UPGRADE
    elif version < _DOCUMENTED:
        yield PROTOCOL_VERSION, False, "the quorum accepts only brokers whose version is its metadata.version", _UPGRADE
    if node.log_directories == 1:
        return
    name = "log.dirs" if "log.dirs" in given.items else "log.dir"
    if version < _DIRECTORIES:  # KAFKA-15450
        yield (
            name,
            True,
            "a broker with several log directories does not start in migration mode below protocol version 3.7",
            _UPGRADE,
        )
    else:  # KAFKA-16431
        yield (
            name,
            False,
            "in migration mode a broker stops when any log directory fails, and Kafka before 3.7 "
            "cannot migrate with several",
            "repair failed directories first",
        )


def _broker_id(given: GivenProperties, node: NodeShape) -> _Found:
    """Check for a generated broker id (KAFKA-17543). A file without an id may be a template, so it does not block."""
    if node.node_id == -1:
        name = "broker.id" if "broker.id" in given.items else "node.id"
        yield name, True, "a broker with a generated id does not start in migration mode", _OWN_ID
    elif node.zookeepers and not given.items.keys() & {"broker.id", "node.id"}:
        yield (
            "broker.id",
            False,
            "it is not set, and a broker with a generated id does not start in migration mode",
            (_OWN_ID),
        )
    elif node.node_id in node.voters:
        yield (
            "controller.quorum.voters",
            True,
            f"a controller has the id {node.node_id} of this broker, and they share one range of ids",
            "give the controllers other ids",
        )


def _for_kraft(given: GivenProperties) -> _Found:
    """Check for settings that are valid in ZooKeeper mode but not in KRaft mode."""
    listener, authorizer = given.items.get("control.plane.listener.name"), given.items.get("authorizer.class.name")
    if listener is not None and listener.value:
        yield listener.name, False, "a broker in KRaft mode does not start with it", "remove it in step 4"
    if authorizer is not None and authorizer.value == "kafka.security.authorizer.AclAuthorizer":
        yield authorizer.name, False, "it needs ZooKeeper", f"change it to {STANDARD_AUTHORIZER} in step 4"
    elif authorizer is not None and authorizer.value not in ("", STANDARD_AUTHORIZER):
        yield authorizer.name, False, "only the ACLs in ZooKeeper are migrated", "check that the plug-in supports KRaft"
