"""The account of a rehearsal's input, for procedures, `advise --planned` and `advise --migration`.

Each thing that changes is rehearsed, known to be harmless, or untested. It is rehearsed only if a run could show its
harm: the model has retention, but no run is long enough for it. Whatever is not listed here is untested, and so is an
unchanged setting that the model lacks, if Kafka would take the steps in another way with it.
"""

import re
from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass, field

from fencepost.harness.runtime.text.name_lists import some
from fencepost.harness.spec.procedures.validation import settings_by_step
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.histories.tiered_storage import TIERED_BROKERS, TIERED_TOPIC
from fencepost.model.configuration.cluster.unmodelled import UNMODELLED, Reach, is_unmodelled
from fencepost.model.configuration.known import TOPIC_PROPERTIES, server_fields, zookeeper_fields
from fencepost.model.configuration.properties_file import Property
from fencepost.model.configuration.startup import PROTOCOL_VERSION
from fencepost.model.configuration.values import STANDARD_AUTHORIZER, whole_number
from fencepost.model.procedures.settings import MEMBERSHIP, ROLES, SERVERS
from fencepost.model.procedures.steps import RELEASE, REMOVALS, Action, Changes, Group, NodeRole, ProcedureStep

AUTO_JOIN, AUTHORIZER = "controller.quorum.auto.join.enable", "authorizer.class.name"
#: Besides its role, a broker needs these changes to start in KRaft mode, if it has such lines.
FOR_KRAFT: Changes = {AUTHORIZER: STANDARD_AUTHORIZER, "control.plane.listener.name": None, PROTOCOL_VERSION: None}
#: The modelled settings whose effect a rehearsal's clients and crashes meet, or that its result shows.
_REHEARSED = re.compile(
    r"(controller|broker|replica|zookeeper|leader\.imbalance|controlled\.shutdown|log\.flush|metadata\.(log\.)?max)\..*"
    r"|(transaction\.state\.log|offsets\.topic)\.(replication\.factor|min\.isr)|default\.replication\.factor"
    r"|min\.insync\.replicas|num\.partitions|unclean\.leader\..*|auto\.leader\.rebalance\.enable|request\.timeout\.ms"
    r"|initial\.broker\.registration\.timeout\.ms|tickTime|(init|sync)Limit|snapCount|(min|max)SessionTimeout"
    r"|fencepost\..*"
)
#: These change only speed, or what is reported.
_HARMLESS = re.compile(
    r"num\.(io|network)\.threads|num\.recovery\.threads\.per\.data\.dir|num\.replica\.fetchers|background\.threads"
    r"|(replica\.)?socket\.(send|receive)\.buffer\.bytes|queued\.max\.requests|log\.cleaner\.threads"
    r"|metrics\.(num\.samples|recording\.level|sample\.window\.ms)|log4j\..*|group\.initial\.rebalance\.delay\.ms"
    r"|.*\.purgatory\.purge\.interval\.requests|autopurge\..*"
)
#: These are harmless only with such values. Kafka's check of its file accepts others too.
_HARMLESS_VALUES = {
    "num.replica.fetchers": r"[1-9]\d*",
    "metrics.recording.level": "(?i)info|debug|trace",
    "group.initial.rebalance.delay.ms": r"\d{1,4}|10000",  # An empty group stands still for this long.
}
_NEW_DISKS = (Action.FORMAT, Action.WIPE, Action.RESTORE)
_OF_REPLICAS = (*_NEW_DISKS, *REMOVALS, Action.ADD, Action.DRAIN, Action.REASSIGN_PARTITION)
#: A setting that is not modelled -> the value that the model assumes, and the actions on which another one bears.
_BEARING: Mapping[str, tuple[str, Collection[Action]]] = {
    "delete.topic.enable": ("true", (Action.DELETE_TOPIC,)),
    "create.topic.policy.class.name": ("", (Action.CREATE_TOPIC,)),
    "alter.config.policy.class.name": ("", (Action.ALTER_CONFIG,)),
    "unstable.feature.versions.enable": ("false", (Action.UPGRADE_FEATURE, Action.DOWNGRADE_FEATURE)),
    "confluent.balancer.enable": ("false", _OF_REPLICAS),
}
#: With these, the lines `server.N` do not decide who is in the ensemble.
_OF_RECONFIG = ("reconfigEnabled", "dynamicConfigFile")
#: In the order of their precedence, each with its unit.
_RETENTION_MS = {
    "retention.ms": 1,
    "log.retention.ms": 1,
    "log.retention.minutes": 60_000,
    "log.retention.hours": 3_600_000,
}
_RETENTION_BYTES = {"retention.bytes": 1, "log.retention.bytes": 1}
_MOST_NAMED = 4


@dataclass(slots=True)
class InputAccount:
    """The names of what changes, by how it is accounted for.

    other_services: those that change, and are no nodes of Kafka or ZooKeeper.
    bearing: the unchanged settings that bear on the steps, and are not simulated.
    """

    rehearsed: list[str] = field(default_factory=list)
    harmless: list[str] = field(default_factory=list)
    untested: list[str] = field(default_factory=list)
    other_services: list[str] = field(default_factory=list)
    bearing: list[str] = field(default_factory=list)

    def add_setting(self, name: str, values: Iterable[str | None], reaches_run: bool = True) -> None:
        """Account for a changed setting and its new values. reaches_run: the simulated nodes get them."""
        is_modelled = reaches_run and (name in server_fields() or name in zookeeper_fields())
        if name in (*MEMBERSHIP, RELEASE) or (is_modelled and _REHEARSED.fullmatch(name)):
            names = self.rehearsed
        else:
            usual = _HARMLESS_VALUES.get(name, ".*")
            are_usual = all(value is None or re.fullmatch(usual, value.strip()) for value in values)
            names = self.harmless if _HARMLESS.fullmatch(name) and are_usual else self.untested
        names += [name] if name not in names else []

    def add_steps(self, spec: RunSpec) -> None:
        """Account for the settings that the steps of a procedure change."""
        for step in _steps(spec):
            for name, value in step.settings.items():
                if name == AUTO_JOIN and (value or "").lower() != "true":
                    continue  # The model's controllers never join by themselves.
                is_checked = name == PROTOCOL_VERSION or (ROLES in step.settings and (name, value) in FOR_KRAFT.items())
                if not (spec.mode == "migration" and is_checked):
                    # Only the checks of a planned change compare these with the number of brokers.
                    self.add_setting(name, [value], reaches_run=not name.startswith("transaction."))
            for name, value in _of_topic(step).items():
                self.add_setting(TOPIC_PROPERTIES.get(name, name), [value])

    def add_unchanged(self, spec: RunSpec, given: Iterable[Property]) -> None:
        """Account for the settings of nodes and topics that stay as they are, and bear on the spec's steps."""
        names = [item.name for item in given if _bears(item, spec)] + ([AUTO_JOIN] if _may_join(spec) else [])
        self.bearing += [name for name in dict.fromkeys(names) if name not in self.untested]

    def doubts(self) -> Iterator[str]:
        """Yield a clause for what prevents a pass."""
        others = self.untested[_MOST_NAMED:]
        for name in (*self.untested[:_MOST_NAMED], *([some(others)] if others else [])):
            yield f"the change of {name} is not simulated"
        for name in self.bearing:
            yield f"{name} bears on the steps, and is not simulated"


def _steps(spec: RunSpec) -> tuple[ProcedureStep, ...]:
    return spec.procedure.steps if spec.procedure else ()


def _of_topic(step: ProcedureStep) -> dict[str, str]:
    name, _, value = str(step.request.get("setting") or "").partition("=")
    return {name: value} if name else {}


def _bears(item: Property, spec: RunSpec) -> bool:
    actions, value = {step.action for step in _steps(spec)} - {Action.WAIT}, item.value.strip().lower()
    if item.name in _BEARING:
        assumed, affected = _BEARING[item.name]
        return value != assumed and not actions.isdisjoint(affected)
    if item.name in _OF_RECONFIG and value not in ("", "false"):
        return any(SERVERS in step.settings or step.role is NodeRole.ZOOKEEPER for step in _steps(spec))
    if not is_unmodelled(item) or (spec.mode == "kraft" and item.name in (TIERED_BROKERS, TIERED_TOPIC)):
        return False
    reach = UNMODELLED[item.name].reach
    return reach is not Reach.NOTHING and bool(actions.intersection(_OF_REPLICAS) if reach is Reach.DISKS else actions)


def _may_join(spec: RunSpec) -> bool:
    """Return whether a controller with auto join can run while it is no voter (KIP-853, KAFKA-19850)."""
    joining, stopped, outside = set[int](), set[int](), set[int]()
    for number, node_id, settings in settings_by_step(spec):
        joins = settings.is_controller and settings[AUTO_JOIN].lower() == "true"
        joining |= {node_id} if joins else set()
        if not number:
            continue
        step = _steps(spec)[number - 1]
        # Any other role may turn out to mean another node.
        is_named = step.nodes is Group.CONTROLLERS or (isinstance(step.nodes, tuple) and node_id in step.nodes)
        if is_named and not joins and step.settings.keys() & {AUTO_JOIN, ROLES}:
            joining.discard(node_id)
        if step.action in (Action.START, Action.RESTART, Action.ADD):
            stopped.discard(node_id)
        elif is_named and step.action in (Action.STOP, Action.KILL, *REMOVALS, *_NEW_DISKS):
            stopped.add(node_id)
        if step.action in (Action.REMOVE_VOTER, Action.ADD, *_NEW_DISKS) or ROLES in step.settings:
            outside.add(node_id)
        if node_id in (joining & outside) - stopped:
            return True
    return False


def falling_retention(spec: RunSpec) -> Iterator[str]:
    """Yield a sentence for each step that lowers a retention. No assumption makes that harmless."""
    first = {"log.retention.hours": "168", **spec.properties}

    def limit(file: Changes, units: Mapping[str, int]) -> float:
        limits = (
            number * unit for name, unit in units.items() if (number := whole_number(file.get(name) or "")) is not None
        )
        return found if (found := next(limits, -1)) >= 0 else float("inf")

    for number, step in enumerate(_steps(spec), 1):
        before = first | dict(spec.topic_config) if step.request else first
        after = {**before, **step.settings, **_of_topic(step)}
        after["log.retention.hours"] = after["log.retention.hours"] or "168"
        if any(limit(after, units) < limit(before, units) for units in (_RETENTION_MS, _RETENTION_BYTES)):
            yield f"the retention falls at step {number}, so older records are deleted"
