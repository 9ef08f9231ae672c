"""Turns today's files and the planned ones into a procedure, and says what that procedure does not cover."""

from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, replace

from fencepost.checkers.core.claims import ClaimKind
from fencepost.harness.options.cluster_files.described.description import Description, Platform
from fencepost.harness.options.cluster_files.described.facts import Affects, Fact, FactName
from fencepost.harness.options.cluster_files.described.own_settings import untested_facts
from fencepost.harness.options.cluster_files.described.topics import DescribedTopic
from fencepost.harness.runtime.text.name_lists import some
from fencepost.harness.spec.configuration import config_of
from fencepost.harness.spec.procedures.account import InputAccount
from fencepost.harness.spec.procedures.releases import other_release
from fencepost.harness.spec.procedures.validation import check_settings
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.validation import check_spec
from fencepost.harness.tools.advice.cluster.deployment import deployment_of
from fencepost.harness.tools.advice.planned import checks
from fencepost.harness.tools.advice.planned.claims import FileCheck, obstacles_of, release_check
from fencepost.harness.tools.advice.planned.differences import differences_of
from fencepost.harness.tools.advice.planned.migration_progress import is_migrating, progress_of
from fencepost.harness.tools.advice.planned.nodes import Nodes, deployed_nodes, on_same_hosts, with_copies
from fencepost.harness.tools.advice.planned.roll import Move, Roll
from fencepost.harness.tools.advice.planned.upgrade import upgrade_of
from fencepost.histories.errors import InputError
from fencepost.model.configuration.cluster.precedence import ELR, MIN_ISR, OFFSETS_REPLICATION, Version
from fencepost.model.configuration.known import DYNAMIC_QUORUM, RELEASE_OF_MODE, version_of
from fencepost.model.procedures.settings import CLUSTER_ID, CONNECT, MIGRATION, ROLES, NodeSettings
from fencepost.model.procedures.steps import NodeRole, Procedure, ProcedureStep

_OFFSETS_PARTITIONS = "offsets.topic.num.partitions"
_LEFT_BEHIND = (
    "the planned files switch to KRaft without a migration, so the topics and all other metadata are left behind in "
    "ZooKeeper; migrate first (see advise --migration)"
)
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
    #: Empty if the change cannot be simulated.
    moves: Sequence[Move]
    differences: InputAccount
    #: What the files show, whatever the simulation does.
    checks: Sequence[FileCheck]
    topics: Sequence[DescribedTopic]
    #: The deployment restarts the active controller last. Only a run shows which node that is.
    spares_controller: bool
    notes: Sequence[str]
    #: Why a rollback that works in the simulation would prove nothing.
    open_return: str | None

    @property
    def contradictions(self) -> list[str]:
        """What is wrong with the planned files."""
        return obstacles_of(self.checks)

    @property
    def doubts(self) -> list[str]:
        """Why a simulation without a failure would prove nothing."""
        return [doubt for check in self.checks for doubt in check.doubts]

    def spec_with(self, steps: Sequence[ProcedureStep]) -> RunSpec:
        """Return the run that takes these steps from today's state."""
        procedure = self.spec.procedure
        assert procedure is not None
        return replace(self.spec, procedure=replace(procedure, steps=(*procedure.steps, *steps)))

    @property
    def whole(self) -> RunSpec:
        """The run that takes all steps."""
        return self.spec_with(list(self.steps.values()))

    @property
    def steps(self) -> dict[int, ProcedureStep]:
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
    old, new = (_as_vouched(nodes, vouched) for nodes in _both_with_all_nodes(spec, today, planned))
    versions = [version_of(files.release or RELEASE_OF_MODE[spec.mode]) or (0, 0) for files in (today, planned)]
    of_files = _files_check(spec, today, (old, new), (versions[0], versions[1]))
    spec, fixed = _with_mode(spec, old, new), {*typed, _OFFSETS_PARTITIONS}
    upgrade = upgrade_of(today, planned, (old, new), spec.mode)
    differences = differences_of(today, planned, (old, new), fixed, upgrade.derived)
    differences.untested[:0] = upgrade.untested
    differences.rehearsed += sorted({statement.words for statement in upgrade.derived})
    roll = Roll(*upgrade.nodes_on_releases(old, new), spec, fixed)
    spec = upgrade.today_of(_with_procedure(spec, roll, old, new, planned))
    other_rolls = [f"{words}, which is not simulated" for words in checks.other_rolls(today, old, new)]
    is_strimzi, left_behind = checks.operator_of(today) == checks.STRIMZI, []
    moves = [] if other_rolls or upgrade.refusal else upgrade.around(roll.moves(planned.platform, is_strimzi))
    if moves and spec.mode == "migration" and not is_migrating(today) and not is_migrating(planned):
        left_behind = [_LEFT_BEHIND]
        moves = [] if any(node.role is NodeRole.COMBINED for node in new.values()) else moves
    change = PlannedChange(
        spec,
        roll,
        moves,
        differences,
        checks=(),
        topics=today.topics,
        spares_controller=is_strimzi,
        notes=(),
        open_return=upgrade.open_return,
    )
    if moves:
        whole = _checked_spec(change, new)
        differences.add_unchanged(whole, (*today.all_settings, *planned.all_settings))
    notes = [*upgrade.notes, *_of_minimum(spec, today, differences), *_notes(spec, old, new, differences)]
    refusals = [*filter(None, [upgrade.refusal]), *checks.new_refusals(today, planned)]
    found = [
        FileCheck(ClaimKind.INPUT, len(new), doubts=other_rolls),
        *_fact_checks(spec, today, planned, differences, vouched),
        release_check(planned, today.release or RELEASE_OF_MODE[spec.mode], refusals),
        of_files._replace(obstacles=[*of_files.obstacles, *left_behind]),
    ]
    return replace(change, checks=found, notes=[*notes, *(note for check in found for note in check.notes)])


def _as_vouched(nodes: Nodes, vouched: Collection[FactName]) -> Nodes:
    """Let the nodes keep their disks if the user has said with --assume that they do."""

    def is_vouched(role: NodeRole) -> bool:
        return (FactName.ZOOKEEPER_STORAGE if role is NodeRole.ZOOKEEPER else FactName.STORAGE) in vouched

    return {name: replace(node, is_ephemeral=False) if is_vouched(node.role) else node for name, node in nodes.items()}


def _checked_spec(change: PlannedChange, new: Nodes) -> RunSpec:
    """Return the run of the whole change. Raises InputError if it cannot be simulated."""
    for name, node in new.items():
        file = change.roll.file_of(node)
        where = f"--planned: {node.host or name}"
        check_settings(change.spec, NodeSettings(file, node.role is NodeRole.ZOOKEEPER), file, where)
    check_spec(change.whole, "--planned")
    return change.whole


def _files_check(
    spec: RunSpec, today: Description, nodes: tuple[Nodes, Nodes], versions: tuple[Version, Version]
) -> FileCheck:
    problems = checks.new_problems(spec, today, *nodes, versions)
    return FileCheck(
        ClaimKind.FILES,
        len(nodes[1]),
        [f"{problem.headline}. {problem.sentence}" for problem in problems if problem.headline],
        [
            *(problem.sentence for problem in problems if problem.gap and not problem.headline),
            *checks.last_replicas(spec, today, *nodes),
        ],
        [problem.sentence for problem in problems if not (problem.gap or problem.headline)],
    )


def _fact_checks(
    spec: RunSpec, today: Description, planned: Description, account: InputAccount, vouched: Collection[FactName]
) -> Iterator[FileCheck]:
    facts, compared = _failing_facts(planned, spec, vouched, untested_facts(account)), len(planned.nodes)
    wrong = [fact for fact in facts if fact.holds is False and fact.name in (FactName.CLUSTER, FactName.ENSEMBLE)]
    open_facts = [fact for fact in (*facts, *_failing_facts(today, spec, vouched)) if fact not in wrong]
    doubts = [
        *(f"{words}, so older records are deleted" for words in checks.shorter_retention(today, planned)),
        *(f"{fact.words}; {fact.remedy}, or --assume {fact.name}" for fact in open_facts),
    ]
    yield FileCheck(ClaimKind.INPUT, compared, doubts=doubts)
    if is_migrating(planned):
        yield from (check._replace(doubts=(), notes=()) for check in progress_of(planned).checks)
    else:
        yield FileCheck(ClaimKind.FILES, compared, [f"{fact.words}; {fact.remedy}" for fact in wrong])


def _of_minimum(spec: RunSpec, today: Description, account: InputAccount) -> list[str]:
    """Account for a new min.insync.replicas that the run does not apply, and return notes on it."""
    if MIN_ISR not in account.rehearsed:
        return []
    own = [topic.name for topic in today.topics if MIN_ISR in topic.modelled]
    notes = [f"{MIN_ISR} has no effect on the topics that set their own: {some(own)}"] if own else []
    if not config_of(spec).kafka.eligible_leader_replicas_enable:
        return notes
    if operator := checks.operator_of(today):
        account.rehearsed.remove(MIN_ISR)
        account.untested.append(f"{MIN_ISR} (which {operator} may store as the cluster default)")
    assumed = f"the planned {MIN_ISR} does apply if the cluster was upgraded without eligible leader replicas"
    return [*notes, f"{assumed}; then add --broker-property {ELR}=false"]


def _with_mode(spec: RunSpec, old: Nodes, new: Nodes) -> RunSpec:
    """Return the spec of a migration if the files have nodes of both modes."""
    everything = (*old.values(), *new.values())
    if spec.mode == "zk" and any(node.settings.keys() & {ROLES, MIGRATION} for node in everything):
        controllers = sum("controller" in node.role for node in {**new, **old}.values())
        return replace(spec, mode="migration", shape=replace(spec.shape, controllers=max(1, controllers)))
    if spec.mode == "kraft" and any(CONNECT in node.lists for node in everything):
        raise InputError("--planned: these files use ZooKeeper, and a cluster in KRaft mode cannot return to it")
    return spec


def _with_procedure(spec: RunSpec, roll: Roll, old: Nodes, new: Nodes, planned: Description) -> RunSpec:
    """Return the spec whose procedure leads to today's state."""
    procedure = Procedure(tuple(roll.steps_until_today()), roll.first_files())
    cluster_ids = [node.settings[CLUSTER_ID] for node in (*old.values(), *new.values()) if CLUSTER_ID in node.settings]
    procedure = replace(
        procedure,
        cluster_id=next(iter(cluster_ids), procedure.cluster_id),
        chroot=next((node.chroot for node in old.values() if CONNECT in node.lists), ""),
        other_release=other_release(planned.release),
    )
    return rehearsal_spec(spec, procedure)


def rehearsal_spec(spec: RunSpec, procedure: Procedure) -> RunSpec:
    """Return the run of a procedure on the user's cluster, without faults."""
    # Fewer partitions than Kafka's 50 take less time, and fail in the same ways as long as each broker has one.
    partitions = max(3, spec.shape.brokers * max(1, len(set(spec.shape.racks))))
    properties = spec.properties | {_OFFSETS_PARTITIONS: str(partitions)}
    # No group works today without enough brokers for its offsets, and no step is to blame for that.
    if config_of(spec).kafka.offsets_topic_replication_factor > spec.shape.brokers:
        properties[OFFSETS_REPLICATION] = str(spec.shape.brokers)
    return replace(spec, procedure=procedure, faults=[], duration_us=0, properties=properties)


def _both_with_all_nodes(spec: RunSpec, today: Description, planned: Description) -> tuple[Nodes, Nodes]:
    """Return today's nodes and the planned ones. A node without a file gets a copy of another node's."""
    if planned.platform is not today.platform or today.platform is Platform.UNKNOWN:
        raise InputError("--planned: give today's and the planned nodes in one form: properties, Compose or Kubernetes")
    if len(planned.nodes) == 1 < len(today.nodes) and not planned.is_whole:
        raise InputError("--planned: a node without a file counts as removed, so give the files of all nodes")
    old, new, shape = deployed_nodes(today), deployed_nodes(planned), spec.shape
    new = on_same_hosts(new, old)
    if spec.mode == "kraft":
        missing = shape.controllers - sum("controller" in node.role for node in old.values())
        old, new = (
            with_copies(nodes, NodeRole.COMBINED if shape.combined else NodeRole.CONTROLLER, missing)
            for nodes in (old, new)
        )
    missing = shape.brokers - sum(
        node.role is NodeRole.BROKER or (shape.combined and "controller" in node.role) for node in old.values()
    )
    zookeepers = sum(node.role is NodeRole.ZOOKEEPER for node in old.values())
    if missing < 0 or zookeepers != (0 if spec.mode == "kraft" else shape.zookeepers):
        raise InputError(
            f"--planned: the simulated cluster has {spec.nodes}, and the files name other numbers; "
            "give files that list exactly these"
        )
    return with_copies(old, NodeRole.BROKER, missing), with_copies(new, NodeRole.BROKER, missing)


def _failing_facts(
    description: Description, spec: RunSpec, vouched: Collection[FactName], more: Sequence[Fact] = ()
) -> list[Fact]:
    facts = deployment_of(description, spec, vouched, more=more).facts
    return [fact for fact in facts if not fact.holds and fact.name in _NEEDED_FACTS and fact.affects is Affects.ALL]


def _notes(spec: RunSpec, old: Nodes, new: Nodes, differences: InputAccount) -> Iterator[str]:
    if differences.harmless:
        yield f"known to be harmless: {some(differences.harmless)}"
    if differences.other_services:
        yield f"other services change too, and are not simulated: {some(differences.other_services)}"
    if differences.untested:
        yield f"not tested: {some(differences.untested)}"
    if leaving := [name for name, node in old.items() if name not in new and "broker" in node.role]:
        yield f"nothing moves the replicas of {some(leaving)}; reassign them first"
    roles = [{**old, **new}[name].role for name in old.keys() ^ new.keys()]
    if any("controller" in role for role in roles) and spec.properties.get(DYNAMIC_QUORUM) == "true":
        yield "files do not change the voters of a dynamic quorum; use kafka-metadata-quorum too"
    if NodeRole.ZOOKEEPER in roles:
        yield "each new ZooKeeper server starts empty, and lists all planned ones"
