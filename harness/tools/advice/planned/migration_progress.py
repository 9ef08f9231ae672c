"""How far a migration to KRaft has come by the nodes' files, and whether its next step can succeed.

The steps are those of `migration_words.WORDS`. Files do not show step 3, in which the quorum takes over by itself.
"""

from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, replace
from enum import IntEnum
from typing import NamedTuple

from fencepost.checkers.core.claims import ClaimKind
from fencepost.harness.options.cluster_files.described.description import (
    IDENTITY,
    Description,
    node_id_of,
    roles_of,
    values_of,
    with_plain_listeners,
)
from fencepost.harness.options.cluster_files.described.facts import FactName
from fencepost.harness.options.cluster_files.described.identities import cluster_facts
from fencepost.harness.runtime.text.name_lists import some
from fencepost.harness.tools.advice.planned.claims import FileCheck, nodes_by_release, obstacles_of, release_check
from fencepost.harness.tools.advice.planned.nodes import host_of
from fencepost.model.configuration.cluster.precedence import REPLICATION
from fencepost.model.configuration.features import LEVEL_NAMES, WITH_DIRECTORIES, metadata_level
from fencepost.model.configuration.known import version_of
from fencepost.model.configuration.migration import migration_preconditions
from fencepost.model.configuration.node import mode_of, read_as
from fencepost.model.configuration.properties_file import Property, PropertyError
from fencepost.model.configuration.startup import PROTOCOL_VERSION, directories_of
from fencepost.model.configuration.values import whole_number
from fencepost.model.procedures.settings import CONNECT, MIGRATION, ROLES

#: The last release that can migrate.
MIGRATING_RELEASE = "3.9"


class Stage(IntEnum):
    """The last step of the migration to KRaft that a node's file shows."""

    ON_ZOOKEEPER = 0
    MIGRATING_CONTROLLER = 1
    HYBRID = 2
    KRAFT_BROKER = 4
    FINAL_CONTROLLER = 5


STAGE_WORDS = {
    Stage.ON_ZOOKEEPER: "broker on ZooKeeper, migration not enabled",
    Stage.MIGRATING_CONTROLLER: "controller, migration enabled",
    Stage.HYBRID: "broker on ZooKeeper, migration enabled",
    Stage.KRAFT_BROKER: "broker in KRaft mode",
    Stage.FINAL_CONTROLLER: "controller, migration not enabled",
}


class NodeStage(NamedTuple):
    """A node's name, its file and its stage."""

    name: str
    source: str
    stage: Stage


@dataclass(frozen=True, slots=True)
class MigrationProgress:
    """What the files say about the migration's next step."""

    nodes: Sequence[NodeStage]
    next_step: int
    checks: Sequence[FileCheck]

    @property
    def obstacles(self) -> list[str]:
        """What prevents the next step."""
        return obstacles_of(self.checks)


def stage_of(properties: Sequence[Property]) -> Stage:
    """Return the stage of the migration that one node's properties show."""
    values = values_of(properties)
    is_enabled = values.get(MIGRATION, "").strip().lower() == "true"
    if "controller" in roles_of(properties):
        return Stage.MIGRATING_CONTROLLER if is_enabled else Stage.FINAL_CONTROLLER
    if values.get(ROLES):
        return Stage.KRAFT_BROKER
    return Stage.HYBRID if is_enabled else Stage.ON_ZOOKEEPER


def is_migrating(description: Description) -> bool:
    """Return whether a node has the migration enabled."""
    return any(stage_of(own) in (Stage.MIGRATING_CONTROLLER, Stage.HYBRID) for _, own in description.nodes)


def is_in_progress(description: Description) -> bool:
    """Return whether the files show a migration that has gone beyond preparing all brokers alike."""
    stages = {stage_of(own) for _, own in description.nodes}
    is_contradicted = any(fact.holds is False for fact in cluster_facts(description.identities))
    return is_migrating(description) and (stages != {Stage.HYBRID} or is_contradicted)


def has_both_modes(description: Description) -> bool:
    """Return whether there are brokers on ZooKeeper, and nodes in KRaft mode."""
    return {mode_of(properties) for _, properties in description.nodes} >= {"zk", "kraft"}


def before_migration(description: Description) -> Description:
    """Return the brokers as they were on ZooKeeper. Raises PropertyError if the files do not show that."""
    connects = [item for _, properties in description.nodes for item in properties if item.name == CONNECT]
    nodes = []
    for source, properties in description.nodes:
        if "broker" in roles_of(properties):
            node_id = node_id_of(properties)
            own = [item for item in properties if item.name not in (*IDENTITY, MIGRATION, "authorizer.class.name")]
            own += [Property("broker.id", str(node_id), source)] if node_id is not None else []
            nodes.append((source, with_plain_listeners([*own, *connects[:1]], source)))
    if not nodes or not connects:
        raise PropertyError(
            f"{description.nodes[0][0]}: a migration needs the brokers' files, and {CONNECT}; give them"
        )
    return replace(description, nodes=nodes)


def progress_of(description: Description, vouched: Collection[FactName] = ()) -> MigrationProgress:
    """Compare the files of a migration in progress. vouched: the names of --assume."""
    nodes = [
        NodeStage(source if node_id_of(own) is None else f"node {node_id_of(own)}", source, stage_of(own))
        for source, own in description.nodes
    ]
    at = {stage: [node.name for node in nodes if node.stage is stage] for stage in Stage}
    if at[Stage.KRAFT_BROKER]:
        next_step = 4 if at[Stage.HYBRID] or at[Stage.ON_ZOOKEEPER] else 5
    else:
        next_step = 3 if at[Stage.HYBRID] else 2
    facts = [fact for fact in description.facts if fact.name is FactName.CLUSTER]
    facts += cluster_facts(description.identities)
    sentences = {
        fact: f"{fact.words}; {fact.remedy}{fact.origin and f' ({fact.origin})'}"
        for fact in facts
        if fact.name not in vouched
    }
    obstacles = [
        *(sentence for fact, sentence in sentences.items() if fact.holds is False),
        *_out_of_order(at),
        *_refused_files(description),
    ]
    doubts = [*(sentence for fact, sentence in sentences.items() if fact.holds is None), *_missing_files(description)]
    of_files = FileCheck(ClaimKind.FILES, len(nodes), obstacles, doubts)
    return MigrationProgress(nodes, next_step, [of_files, migrating_releases(description)])


def migrating_releases(description: Description) -> FileCheck:
    """Return whether each node's release and protocol version can take part in a migration."""
    obstacles = []
    for release, names in nodes_by_release(description).items():
        version, whose = version_of(release or MIGRATING_RELEASE) or (), f" ({some(names)})" if names else ""
        if version >= (4, 0):
            obstacles.append(f"Kafka {release} has no ZooKeeper mode{whose}; migrate with {MIGRATING_RELEASE}")
        elif version < (3, 6):
            lack = "has no migration" if version < (3, 4) else "has only a preview of the migration"
            obstacles.append(f"Kafka {release} {lack}{whose}; upgrade to {MIGRATING_RELEASE} first")
    return release_check(description, MIGRATING_RELEASE, obstacles or _of_protocols(description))


def _of_protocols(description: Description) -> Iterator[str]:
    """A broker on ZooKeeper supports only the level of its protocol version, which is by default its release."""
    levels: dict[int, list[str]] = {}
    highest: dict[str, int] = {}
    for source, properties in description.nodes:
        values, name = values_of(properties), host_of(source)
        release = description.release_of(source) or MIGRATING_RELEASE
        highest[name] = metadata_level(release) or 0
        if not values.get(ROLES) and (level := metadata_level(values.get(PROTOCOL_VERSION) or release)):
            levels.setdefault(level, []).append(name)
        if highest[name] < WITH_DIRECTORIES and len(directories_of(values).data) > 1:
            yield f"Kafka {release} cannot migrate with several log directories ({name}); upgrade it first"
    if len(levels) > 1:
        listed = "; ".join(f"{LEVEL_NAMES[level]} on {some(names)}" for level, names in levels.items())
        yield f"the quorum accepts only one {PROTOCOL_VERSION} ({listed}); give all brokers the same"
    elif older := [name for name, level in highest.items() if level < max(levels, default=0)]:
        yield f"the release of {some(older)} lacks the brokers' {PROTOCOL_VERSION}; upgrade it first"


def _out_of_order(at: dict[Stage, list[str]]) -> Iterator[str]:
    forgotten, on_zookeeper = at[Stage.ON_ZOOKEEPER], at[Stage.ON_ZOOKEEPER] + at[Stage.HYBRID]
    if forgotten and (at[Stage.HYBRID] or at[Stage.KRAFT_BROKER]):
        yield f"the quorum waits for every broker; restart {some(forgotten)} with {MIGRATION}=true"
    if on_zookeeper and at[Stage.FINAL_CONTROLLER]:
        yield (
            f"a controller without {MIGRATION} refuses the brokers on ZooKeeper ({some(on_zookeeper)}); "
            f"set it on {some(at[Stage.FINAL_CONTROLLER])}"
        )


def _refused_files(description: Description) -> Iterator[str]:
    sources: dict[int, str] = {}
    for source, properties in description.nodes:
        if (node_id := node_id_of(properties)) is not None and sources.setdefault(node_id, source) != source:
            yield f"{source} and {sources[node_id]} have the id {node_id}; give each node its own"
        if stage_of(properties) is Stage.MIGRATING_CONTROLLER and "broker" in roles_of(properties):
            yield f"{source}: a combined node cannot migrate; give the controllers their own nodes"
        mode = mode_of(properties) or "zk"
        try:
            given, shape = read_as(properties, mode, MIGRATING_RELEASE, is_complete=True)
        except PropertyError as error:
            yield from error.lines()
            continue
        if mode == "zk":
            yield from (unmet.line for unmet in migration_preconditions(given, shape) if unmet.blocks)


def _missing_files(description: Description) -> Iterator[str]:
    files = [properties for _, properties in description.nodes]
    controllers = {node_id_of(own) for own in files if "controller" in roles_of(own)}
    voters = {voter for node in description.identities for voter in node.voter_addresses}
    if not controllers or voters - controllers:
        yield "the files of some controllers are missing; give them too"
    replicas = max(whole_number(values_of(own).get(REPLICATION, "")) or 1 for own in files)
    brokers = sum("broker" in roles_of(own) for own in files)
    if brokers < max(replicas, len(description.placed_brokers)) and not description.is_whole:
        yield "the files of some brokers are missing; give them too"
