"""Checks a ZooKeeper-mode broker's file against Kafka 3.9's preconditions for a migration to KRaft (KIP-866).

The sources are KafkaConfig.validateValues with zookeeper.metadata.migration.enable, and "ZooKeeper to KRaft Migration"
in Kafka's documentation. The settings that the operator adds for the migration, such as the quorum's address, are not
checked.
"""

from collections.abc import Iterator
from contextlib import suppress
from typing import NamedTuple

from fencepost.model.configuration.checked import GivenProperties
from fencepost.model.configuration.known import RELEASE_OF_MODE, shown
from fencepost.model.configuration.node import NodeShape
from fencepost.model.configuration.settings import Settings, Unreadable
from fencepost.model.configuration.startup import PROTOCOL_VERSION, migration_refusals
from fencepost.model.configuration.values import STANDARD_AUTHORIZER, protocol_version

#: The protocol version that Kafka's documentation requires.
_DOCUMENTED = (3, 9, 0)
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
    found, refused = [], list(_refused(given))
    others = (*_protocol(given, node), *_broker_id(given, node), *_for_kraft(given))
    for name, blocks, problem, remedy in (
        *refused,
        *(other for other in others if all(other[0] != at for at, *_ in refused)),
    ):
        item = given.items.get(name)
        setting, origin = (name, given.source) if item is None else (shown(item), item.origin)
        found.append(Precondition(name, setting, origin, blocks, problem, remedy))
    return sorted(found, key=lambda precondition: not precondition.blocks)


def _refused(given: GivenProperties) -> _Found:
    for of_controller in (False, True):
        with suppress(Unreadable):
            for name, problem in migration_refusals(Settings(given, RELEASE_OF_MODE["migration"]), of_controller):
                yield name, True, problem, _OWN_ID if name.endswith(".id") else _UPGRADE


def _protocol(given: GivenProperties, node: NodeShape) -> _Found:
    if (protocol_version(given.modelled.get(PROTOCOL_VERSION, "")) or _DOCUMENTED) < _DOCUMENTED:
        yield PROTOCOL_VERSION, False, "the quorum accepts only brokers whose version is its metadata.version", _UPGRADE
    if node.log_directories > 1:  # KAFKA-16431
        yield (
            "log.dirs" if "log.dirs" in given.items else "log.dir",
            False,
            "in migration mode a broker stops when any log directory fails, and Kafka before 3.7 "
            "cannot migrate with several",
            "repair failed directories first",
        )


def _broker_id(given: GivenProperties, node: NodeShape) -> _Found:
    """Check for a missing broker id. Such a file may be a template, so it does not block."""
    if node.zookeepers and not given.items.keys() & {"broker.id", "node.id"}:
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
