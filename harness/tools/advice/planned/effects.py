"""What the steps of a rehearsal cost without any fault: their downtime, blocked writes, and changed durability."""

from collections.abc import Collection, Mapping, Sequence
from typing import NamedTuple

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.kafka.procedures.durability import SettingChange, setting_changes
from fencepost.harness.options.cluster_files.described.topics import DescribedTopic
from fencepost.harness.results.analysis.outages.measurement import Outage, outages
from fencepost.harness.results.analysis.outages.totals import OutageStats, outage_words, scale_notes, start_notes
from fencepost.harness.results.runs.result import RunResult
from fencepost.harness.results.terminal.notes import checker_notes
from fencepost.harness.runtime.text.name_lists import some
from fencepost.harness.spec.configuration import config_of
from fencepost.harness.spec.generators.procedure import CANARY
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.tools.advice.planned.claims import FileCheck
from fencepost.histories import vocabulary as ev
from fencepost.histories.group_partitions import OFFSETS_TOPIC, TRANSACTIONS_TOPIC
from fencepost.model.configuration.cluster.precedence import MIN_ISR, TRANSACTIONS_MIN_ISR, TRANSACTIONS_REPLICATION

#: The rows of --must-stay-writable that a rehearsal answers: its own steps, and any one broker after them.
ROLL, BROKER = WRITABLE_ROWS = ("rolling-restart", "broker")


class StepDowntime(NamedTuple):
    """The worst outage that begins in a step, at the user's timeouts. blocks_writes: until a broker is back."""

    length_us: int
    blocks_writes: bool
    words: str


class Effects(NamedTuple):
    """The ordinary result of a procedure, besides its claims. All steps are given by their numbers.

    stops: the steps that stop a broker.
    controllers: the active controller as each step began.
    """

    downtime: Mapping[int, StepDowntime] = {}
    settings: Sequence[SettingChange] = ()
    notes: Sequence[str] = ()
    stops: Sequence[int] = ()
    controllers: Mapping[int, int] = {}


def effects_of(result: RunResult, first_step: int) -> Effects:
    """Return the effects of the steps from this one on. Only the canary's topic is like the user's."""
    header, events = result.header, result.events
    worst = OutageStats.of(outages(header, events), (CANARY, OFFSETS_TOPIC)).worst_by_cause
    downtime, controllers, stops, roles = {}, {}, [], {}
    step = active = 0
    for event in events:
        if isinstance(event, ev.ControllerClaimed):
            active = event.node
        elif isinstance(event, ev.NodeConfigured):
            roles[event.node] = event.roles
        elif isinstance(event, ev.StopRequested) and step and "broker" in roles[event.node]:
            stops.append(step)
        elif isinstance(event, ev.StepBegan) and event.step >= first_step:
            step, controllers[event.step] = event.step, active
            if event.words in worst:
                downtime[step] = _downtime(worst[event.words], header.times_divided_by)
    settings = setting_changes(header, events)
    notes = checker_notes(result.verdict, ((each.checker, each.notes) for each in result.results))
    others = [str(note) for note in notes if note not in {change.message for change in settings}]
    others += [*start_notes(header, events), *scale_notes(header.times_divided_by)] if downtime else []
    return Effects(downtime, settings, others, stops, controllers)


def _downtime(outage: Outage, times: int) -> StepDowntime:
    return StepDowntime(outage.length_us * times, outage.until_back, outage_words(outage, times, with_cause=False))


def writes_check(spec: RunSpec, topics: Sequence[DescribedTopic], effects: Effects, rows: Collection[str]) -> FileCheck:
    """Return whether writes go on during the steps. A run has only the weakest topic, so the others are calculated.

    rows: those of --must-stay-writable.
    """
    kafka, obstacles, doubts = config_of(spec).kafka, [], []
    if blocked := [str(step) for step, downtime in effects.downtime.items() if downtime.blocks_writes]:
        steps = f"{'steps' if blocked[1:] else 'step'} {some(blocked)}"
        obstacles.append(f"writes or commits stop at {steps} until a broker is back")
    if effects.stops or BROKER in rows:
        of_minimum = [change for change in effects.settings if change.name == MIN_ISR]
        minimums = [value for change in of_minimum for value in _numbers(change.after)]
        named = {topic.name: topic for topic in topics or [DescribedTopic("default topics")]}
        named.setdefault(OFFSETS_TOPIC, DescribedTopic(OFFSETS_TOPIC, replicas=kafka.offsets_topic_replication_factor))

        def without_spare(*defaults: int) -> list[str]:
            default = max((kafka.min_insync_replicas, *defaults))
            return [
                name
                for name, topic in named.items()
                for minimum in [int({**topic.modelled, **spec.topic_config}.get(MIN_ISR, default))]
                if topic.spare_replicas(kafka.default_replication_factor, minimum) <= 0
            ]

        if names := without_spare(*minimums):
            obstacles.append(
                f"writes to {some(names)} stop while a broker is down: no replica is spare above {MIN_ISR}"
            )
        elif names := without_spare(*(int(change.ignored) for change in of_minimum if change.ignored)):
            doubts.append(f"once the planned {MIN_ISR} applies, writes to {some(names)} stop while a broker is down")
        doubts += _of_transaction_log(spec, effects.settings)
    return FileCheck(ClaimKind.WRITABLE, len(effects.controllers), obstacles, doubts)


def _of_transaction_log(spec: RunSpec, changes: Sequence[SettingChange]) -> list[str]:
    """Return a doubt if edited settings leave it no spare replica. Kafka reads them when it creates that topic."""
    kafka, edited = config_of(spec).kafka, {change.name: change.ignored or change.after for change in changes}
    minimum = max(_numbers(edited.get(TRANSACTIONS_MIN_ISR, str(kafka.transaction_state_log_min_isr))))
    replicas = min(_numbers(edited.get(TRANSACTIONS_REPLICATION, str(kafka.transaction_state_log_replication_factor))))
    if minimum < replicas or edited.keys().isdisjoint((TRANSACTIONS_MIN_ISR, TRANSACTIONS_REPLICATION)):
        return []
    return [f"if {TRANSACTIONS_TOPIC} gets the planned settings, transactions stop while a broker is down"]


def _numbers(values: str) -> list[int]:
    return [int(value) for value in values.split(" or ")]
