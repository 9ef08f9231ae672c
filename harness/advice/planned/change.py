"""Turns today's files and the planned ones into a procedure, and says what that procedure does not cover."""

import re
from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, replace

from fencepost.harness.advice.cluster.deployment import deployment_of
from fencepost.harness.advice.planned.migration_progress import is_migrating, progress_of
from fencepost.harness.advice.planned.nodes import Nodes, deployed_nodes, on_same_hosts, with_copies
from fencepost.harness.advice.planned.roll import FOLDER_SETTINGS, Move, Roll
from fencepost.harness.cluster_files.described.description import Description, Platform
from fencepost.harness.cluster_files.described.facts import Affects, Fact, FactName, unread
from fencepost.harness.cluster_files.described.own_settings import checks_stored_voters
from fencepost.harness.runtime.text.name_lists import some
from fencepost.harness.simulation.spec import RunSpec
from fencepost.harness.simulation.spec_validation import check_spec
from fencepost.histories.errors import InputError
from fencepost.model.configuration.cluster.unmodelled import UNMODELLED
from fencepost.model.configuration.known import DYNAMIC_QUORUM
from fencepost.model.procedures.settings import BOOTSTRAP_SERVERS, CLUSTER_ID, CONNECT, MIGRATION, ROLES
from fencepost.model.procedures.steps import Procedure, Role, Step

#: Fewer partitions fail in the same ways, and take less time.
_SMALLER = {"offsets.topic.num.partitions": "3"}
#: A change of these can cut nodes off from each other, and is not simulated.
_OF_CONNECTIONS = re.compile(r"listener|ssl\.|sasl\.|security|principal|[pP]ort$|metadata\.log\.dir|dataLogDir")
#: A migration adds the controllers' listener to these.
_OF_QUORUM_LISTENER = ("controller.listener.names", "listener.security.protocol.map")
_NEEDED_FACTS = (
    FactName.ALL_READ,
    FactName.GUESSES,
    FactName.CLUSTER,
    FactName.ENSEMBLE,
    FactName.STORAGE,
    FactName.ZOOKEEPER_STORAGE,
)


@dataclass(frozen=True, slots=True)
class PlannedChange:
    """A rolling update from today's files to the planned ones, ready to be simulated."""

    #: Its procedure has the steps that lead to today's state, which only a migration needs.
    spec: RunSpec
    roll: Roll
    moves: Sequence[Move]
    #: What is wrong with the planned files, whatever the simulation shows.
    contradictions: Sequence[str]
    #: Why a simulation without a failure would prove nothing.
    doubts: Sequence[str]
    notes: Sequence[str]

    def spec_with(self, steps: Sequence[Step]) -> RunSpec:
        """Return the run that takes these steps from today's state."""
        procedure = self.spec.procedure
        assert procedure is not None
        return replace(self.spec, procedure=replace(procedure, steps=(*procedure.steps, *steps)))

    @property
    def steps(self) -> dict[int, Step]:
        """The steps of the rolling update, by their numbers in the run."""
        assert self.spec.procedure is not None
        return dict(enumerate((step for move in self.moves for step in move.steps), len(self.spec.procedure.steps) + 1))


def planned_change(
    spec: RunSpec, today: Description, planned: Description, typed: Collection[str], vouched: Collection[FactName]
) -> PlannedChange:
    """Return the rolling update from today's files to the planned ones.

    Raises InputError if the change cannot be simulated.
    spec: today's cluster; in a migration, as it was on ZooKeeper.
    typed, vouched: the names of --broker-property and --assume.
    """
    old, new = _both_with_all_nodes(spec, today, planned)
    everything = (*old.values(), *new.values())
    if spec.mode == "zk" and any(node.settings.keys() & {ROLES, MIGRATION} for node in everything):
        controllers = sum("controller" in node.role for node in {**new, **old}.values())
        spec = replace(spec, mode="migration", shape=replace(spec.shape, controllers=max(1, controllers)))
    elif spec.mode == "kraft" and any(CONNECT in node.lists for node in everything):
        raise InputError("--planned: these files use ZooKeeper, and a cluster in KRaft mode cannot return to it")
    roll = Roll(old, new, spec, {*typed, *_SMALLER})
    procedure = Procedure(tuple(roll.steps_until_today()), roll.first_files())
    cluster_ids = [node.settings[CLUSTER_ID] for node in everything if CLUSTER_ID in node.settings]
    procedure = replace(
        procedure,
        cluster_id=next(iter(cluster_ids), procedure.cluster_id),
        chroot=next((node.chroot for node in old.values() if CONNECT in node.lists), ""),
        checks_stored_voters=checks_stored_voters(planned.release),
    )
    spec = replace(spec, procedure=procedure, faults=[], duration_us=0, properties=spec.properties | _SMALLER)
    untested = _untested_settings(old, new)
    facts = _failing_facts(planned, spec, vouched, [*_untested_facts(today, planned, untested)])
    wrong = [fact for fact in facts if fact.holds is False and fact.name in (FactName.CLUSTER, FactName.ENSEMBLE)]
    doubts = [fact for fact in (*facts, *_failing_facts(today, spec, vouched)) if fact not in wrong]
    change = PlannedChange(
        spec,
        roll,
        roll.moves(planned.platform, restarts_all=planned.release != today.release),
        progress_of(planned).obstacles if is_migrating(planned) else [f"{fact.words}; {fact.remedy}" for fact in wrong],
        list(dict.fromkeys(f"{fact.words}; {fact.remedy}, or --assume {fact.name}" for fact in doubts)),
        list(_notes(spec, old, new, untested)),
    )
    check_spec(change.spec_with(list(change.steps.values())), "--planned")
    return change


def _both_with_all_nodes(spec: RunSpec, today: Description, planned: Description) -> tuple[Nodes, Nodes]:
    """Return today's nodes and the planned ones. A node without a file gets a copy of another node's."""
    if planned.platform is not today.platform or today.platform in (Platform.MSK, Platform.UNKNOWN):
        raise InputError("--planned: give today's and the planned nodes in one form: properties, Compose or Kubernetes")
    if len(planned.nodes) == 1 < len(today.nodes) and not planned.is_whole:
        raise InputError("--planned: a node without a file counts as removed, so give the files of all nodes")
    old, new, shape = deployed_nodes(today), deployed_nodes(planned), spec.shape
    new = on_same_hosts(new, old)
    if spec.mode == "kraft":
        missing = shape.controllers - sum("controller" in node.role for node in old.values())
        old, new = (
            with_copies(nodes, Role.COMBINED if shape.combined else Role.CONTROLLER, missing) for nodes in (old, new)
        )
    missing = shape.brokers - sum(
        node.role is Role.BROKER or (shape.combined and "controller" in node.role) for node in old.values()
    )
    zookeepers = sum(node.role is Role.ZOOKEEPER for node in old.values())
    if missing < 0 or zookeepers != (0 if spec.mode == "kraft" else shape.zookeepers):
        raise InputError(
            f"--planned: the simulated cluster has {spec.nodes}, and the files name other numbers; "
            "give files that list exactly these"
        )
    return with_copies(old, Role.BROKER, missing), with_copies(new, Role.BROKER, missing)


def _untested_settings(old: Nodes, new: Nodes) -> list[str]:
    names: set[str] = set()
    for before, after in ((old[name], new[name]) for name in old.keys() & new.keys()):
        changed = {name for name, _ in before.others.items() ^ after.others.items()}
        is_migration = before.settings.get(MIGRATION) != after.settings.get(MIGRATION)
        names |= changed.difference(_OF_QUORUM_LISTENER if is_migration else ())
    return sorted(names)


def _untested_facts(today: Description, planned: Description, settings: Sequence[str]) -> Iterator[Fact]:
    changes = [name for name in settings if _OF_CONNECTIONS.search(name) or name in UNMODELLED]
    if planned.release != today.release:
        changes.append("the release")
    if any(sources - planned.volume_sources.get(name, sources) for name, sources in today.volume_sources.items()):
        changes.append("a volume")
    old_names, new_names = ({site.name for site in files.sites} for files in (today, planned))
    if old_names - new_names and new_names - old_names:
        changes.append(f"the name of {min(old_names - new_names)}")
    before = {pair for node in today.identities for pair in node.voter_addresses.items()}
    after = {pair for node in planned.identities for pair in node.voter_addresses.items()}
    if any(voter in dict(before) for voter, _ in after - before):
        changes.append("a voter's address")
    servers = [
        {node.bootstrap_servers.value for node in files.identities if node.bootstrap_servers}
        for files in (today, planned)
    ]
    if not set(",".join(servers[0]).split(",")) <= {"", *",".join(servers[1]).split(",")}:
        changes.append(BOOTSTRAP_SERVERS)
    if changes:
        yield unread(f"the change of {some(changes)} is not simulated", "", "check it by other means")


def _failing_facts(
    description: Description, spec: RunSpec, vouched: Collection[FactName], more: Sequence[Fact] = ()
) -> list[Fact]:
    facts = deployment_of(description, spec, vouched, more=more).facts
    return [fact for fact in facts if not fact.holds and fact.name in _NEEDED_FACTS and fact.affects is Affects.ALL]


def _notes(spec: RunSpec, old: Nodes, new: Nodes, untested: Sequence[str]) -> Iterator[str]:
    if names := [name for name in untested if name not in FOLDER_SETTINGS]:
        yield f"only the restart is simulated for {some(names)}"
    if leaving := [name for name, node in old.items() if name not in new and "broker" in node.role]:
        yield f"nothing moves the replicas of {some(leaving)}; reassign them first"
    roles = [{**old, **new}[name].role for name in old.keys() ^ new.keys()]
    if any("controller" in role for role in roles) and spec.properties.get(DYNAMIC_QUORUM) == "true":
        yield "files do not change the voters of a dynamic quorum; use kafka-metadata-quorum too"
    if Role.ZOOKEEPER in roles:
        yield "each new ZooKeeper server starts empty, and lists all planned ones"
