"""Finds what is wrong with a cluster before any failure, or cannot be simulated, and marks the rows that this affects.

`advise` simulates failures. That misses two things. The cluster may be broken already, as with min.insync.replicas
above the number of replicas. Or it may use a setting that the model lacks. Each is a `Problem`, with advice and, where
settings can remove it, the changes.

A problem with a `gap` keeps its rows from passing, so they are UNKNOWN. A subject's `state` has the replicas of its
weakest partition.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field, replace
from functools import reduce

from fencepost.checkers.core.decision import Evidence
from fencepost.harness.runtime.text.name_lists import some_topics
from fencepost.harness.runtime.text.words import joined
from fencepost.harness.tools.advice.assessing.changes import SettingChange, more_brokers
from fencepost.harness.tools.advice.cluster.deployment import DeploymentFacts
from fencepost.harness.tools.advice.cluster.example import ExampleCluster
from fencepost.harness.tools.advice.cluster.layout import layout_of
from fencepost.harness.tools.advice.cluster.subjects import AdviceSubject, ReplicaState
from fencepost.harness.tools.advice.results.outcome import PERMANENT_US, UNTIL_REPAIRED_US, FailureOutcome
from fencepost.harness.tools.advice.results.rows import LOSING_DISKS, ONE_NODE, RANDOM, ROWS
from fencepost.harness.tools.advice.results.table import RowResult, Table
from fencepost.harness.tools.advice.retention.forecast import RetentionForecast
from fencepost.histories.group_partitions import OFFSETS_TOPIC
from fencepost.histories.text.plurals import count
from fencepost.histories.tiered_storage import REMOTE_METADATA_TOPIC, TIERED_BROKERS, TIERED_TOPIC
from fencepost.model.bugs.catalogue import all_entries
from fencepost.model.configuration.cluster.precedence import (
    MIN_ISR,
    MIN_ISR_CAPPED,
    OFFSETS_REPLICATION,
    REPLICATION,
    TRANSACTIONS_MIN_ISR,
    TRANSACTIONS_REPLICATION,
    UNCLEAN,
    Version,
)
from fencepost.model.configuration.cluster.unmodelled import PLACEMENT_OF_TRANSACTIONS, UNMODELLED, Reach

_ALL = frozenset(ROWS)
#: What a setting that the model lacks can affect -> the rows that cannot pass with it.
_ROWS_OF = {
    Reach.DISKS: LOSING_DISKS,
    Reach.SURVIVAL: _ALL,
    Reach.EVERYTHING: _ALL,
}
#: With three replicas and clean elections, only these rows can leave one broker to acknowledge a record and lose it.
_DEPEND_ON_THE_MINIMUM = frozenset(
    (
        "power-several-down",
        "disk-several-down",
        "rack-during-maintenance",
        "rack-disks-maintenance",
        "last-replica-power",
        RANDOM,
    )
)


@dataclass(frozen=True, slots=True)
class Problem:
    """A problem of the cluster that no simulated failure shows.

    text: what is wrong, and what to do.
    headline: the same in a few words, if it is worse than any loss.
    gap: why `rows` cannot pass.
    voids: their simulated losses mean nothing either.
    writes_us, groups_us: the downtime in every row, if the service does not work even without a failure.
    changes: the values that remove it, if it has any. `text` is then only the reason for them.
    """

    text: str
    headline: str | None = None
    gap: str | None = None
    rows: frozenset[str] = _ALL
    voids: bool = False
    writes_us: int | None = None
    groups_us: int | None = None
    changes: tuple[SettingChange, ...] = ()

    @property
    def sentence(self) -> str:
        """The problem's text, preceded by the changes that fix it, if there are any."""
        values = [f"{change.name}={change.value}" for change in self.changes]
        return f"Set {joined(values)}: {self.text}" if values else self.text


@dataclass(frozen=True, slots=True)
class Circumstances:
    """What is known of the cluster besides its simulated settings, such as its release and its deployment.

    unmodelled: the names of the nodes' settings that the model does not have.
    has_consumers: their settings are given.
    partly_shown: the topics of which some partitions are described, and others not.
    is_minimum_unsure: min.insync.replicas is that of the brokers' files, and the controllers' may apply instead.
    """

    version: Version
    unmodelled: tuple[str, ...] = ()
    has_consumers: bool = False
    partly_shown: tuple[str, ...] = ()
    is_minimum_unsure: bool = False
    deployment: DeploymentFacts = field(default_factory=DeploymentFacts)
    forecast: RetentionForecast = field(default_factory=RetentionForecast)
    example: ExampleCluster | None = None


def setting_names(subject: AdviceSubject) -> tuple[str, str]:
    """Return the names of the settings for the replication factor and the minimum ISR of these topics."""
    return (TRANSACTIONS_REPLICATION, TRANSACTIONS_MIN_ISR) if subject.is_transaction_log else (REPLICATION, MIN_ISR)


def problems(subject: AdviceSubject, known: Circumstances, table: Table) -> list[Problem]:
    """Return the problems of a group of topics that no simulated failure shows, worst first.

    table: its simulated rows.
    """
    found = [*_unmodelled(subject, known), *_not_given(subject, known)]
    if not any(problem.voids for problem in found):
        if subject.state:
            found += _of_topics(subject, subject.state, known, table)
        if subject.offsets_state:
            found += _of_offsets(subject, subject.offsets_state, known)
        found += _of_quorum(subject, table)
    return sorted(found, key=lambda problem: problem.headline is None)


def _unmodelled(subject: AdviceSubject, known: Circumstances) -> Iterator[Problem]:
    for name in dict.fromkeys((*subject.unmodelled, *known.unmodelled)):
        if name in (TIERED_BROKERS, TIERED_TOPIC) and subject.spec.mode == "kraft":
            continue
        effect, reach, _ = UNMODELLED[name]
        if reach in _ROWS_OF and (name != PLACEMENT_OF_TRANSACTIONS or subject.is_transaction_log):
            whose = f" of {some_topics(subject.topics)}" if name in subject.unmodelled else ""
            which = "rows that lose disks" if reach is Reach.DISKS else "rows"
            yield Problem(
                f"Check {name}{whose} by other means: {effect}. That is not modelled, so {which} are UNKNOWN",
                gap=f"{name} is not modelled",
                rows=_ROWS_OF[reach],
                voids=reach is Reach.EVERYTHING,
            )


def _not_given(subject: AdviceSubject, known: Circumstances) -> Iterator[Problem]:
    if known.partly_shown:
        yield Problem(
            "Give the whole output of kafka-topics --describe: "
            f"partitions of {some_topics(known.partly_shown)} are missing",
            gap="some partitions are not shown",
        )
    if known.is_minimum_unsure:
        is_usual = subject.replicas > 2 and not subject.is_unclean
        yield Problem(
            f"Give the controllers' files or --kafka-version: from 4.1, their {MIN_ISR} counts, and not the brokers'",
            gap=f"the controllers' {MIN_ISR} is not known",
            rows=_DEPEND_ON_THE_MINIMUM if is_usual else _ALL - ONE_NODE,
        )


def _of_topics(subject: AdviceSubject, state: ReplicaState, known: Circumstances, table: Table) -> Iterator[Problem]:
    """Yield the gravest problem of the user's topics, if they have one.

    state: the numbers of `assigned` and `in_sync` replicas, and min.insync.replicas as `minimum`. From Kafka 3.7
    (MIN_ISR_CAPPED), a minimum above the number of replicas counts as that number.
    """
    factor, minimum = setting_names(subject)
    names, brokers = some_topics(subject.topics) if subject.topics else "a new topic", subject.spec.shape.brokers
    replicas = factor if subject.is_transaction_log or not subject.topics else "the replication factor"
    has_acks_all = subject.spec.producer_properties.get("acks", "all") in ("all", "-1")
    what = "transaction" if subject.is_transaction_log else "write"
    if subject.topics == (REMOTE_METADATA_TOPIC,):
        what = "copy to tiered storage"
    if state.assigned > brokers:
        yield Problem(
            f"Add brokers or lower {replicas}: {names} needs {state.assigned} brokers and cannot be created",
            headline=f"Kafka refuses every {what}",
            gap=f"{names} cannot be created",
            voids=True,
            writes_us=PERMANENT_US,
        )
    elif has_acks_all and state.minimum > state.assigned and known.version < MIN_ISR_CAPPED:
        yield Problem(
            f"{names} has {count(state.assigned, 'replica')} and a minimum of "
            f"{state.minimum}, which gives NOT_ENOUGH_REPLICAS before 3.7",
            headline=f"Kafka refuses every {what}, without any failure",
            gap=f"every write to {names} is refused",
            changes=_more_replicas(subject, factor, state, state.minimum + 1),
            voids=True,
            writes_us=PERMANENT_US,
        )
    elif not state.has_leader:
        yield Problem(
            f"Restart the replicas of {names}: a partition has no leader",
            headline="a partition is offline",
            gap=f"a partition of {names} is offline",
            voids=True,
            writes_us=UNTIL_REPAIRED_US,
        )
    elif state.is_degraded:
        is_refused = has_acks_all and state.in_sync < min(state.minimum, state.assigned)
        yield Problem(
            f"Bring {names} back in sync: a partition has {state.in_sync} of {state.assigned} replicas in sync"
            + (f", fewer than {minimum}={state.minimum}" if is_refused else ""),
            headline=f"a partition refuses every {what} now" if is_refused else None,
            gap=f"a replica of {names} that is out of sync may be elected" if subject.is_unclean else None,
            rows=_ALL - ONE_NODE if state.in_sync > 1 else _ALL,
            writes_us=UNTIL_REPAIRED_US if is_refused else None,
        )
    elif (
        has_acks_all
        and state.minimum >= state.assigned
        and _stops(table, "broker")
        and (state.assigned > 1 or subject.is_transaction_log)
    ):
        yield Problem(
            f"with {count(state.assigned, 'replica')} and a minimum of "
            f"{state.minimum}, {names} takes no writes until a stopped broker is back",
            changes=_for_availability(subject, factor, minimum, state),
        )


def _of_quorum(subject: AdviceSubject, table: Table) -> Iterator[Problem]:
    """Yield a problem if the brokers span several racks, and the quorum cannot lose one of them."""
    layout = layout_of(subject)
    if len(layout.quorum) > 2 and len(set(layout.racks)) > 1 and "rack" in table and table["rack"].stops_metadata:
        yield Problem("Spread the quorum over three sites: it loses its majority with one rack")


def _stops(table: Table, name: str) -> bool:
    return name in table and (table[name].writes_us or 0) >= UNTIL_REPAIRED_US


def _for_availability(
    subject: AdviceSubject, factor: str, minimum: str, state: ReplicaState
) -> tuple[SettingChange, ...]:
    """Return the changes of replication factor and minimum ISR after which writes go on while one replica is down."""
    replicas = max(state.assigned, 3)
    lower = (SettingChange(minimum, str(replicas - 1), str(state.minimum)),) if state.minimum >= replicas else ()
    return (*_more_replicas(subject, factor, state, replicas), *lower)


def _more_replicas(
    subject: AdviceSubject, factor: str, state: ReplicaState, replicas: int
) -> tuple[SettingChange, ...]:
    brokers = (more_brokers(subject, replicas),) if subject.spec.shape.brokers < replicas else ()
    return (*brokers, SettingChange(factor, str(replicas), str(state.assigned))) if state.assigned < replicas else ()


def _of_offsets(subject: AdviceSubject, state: ReplicaState, known: Circumstances) -> Iterator[Problem]:
    no_group = "no consumer group can work"
    # From 4.0 on, a coordinator appends below the minimum, and all that follows that write waits for it.
    is_classic = all_entries()["CLASSIC-GROUP-COORDINATOR"].releases.includes(".".join(map(str, known.version)))
    stall = "" if is_classic else "; their heartbeats and offset fetches time out too"
    if state.assigned > subject.spec.shape.brokers:
        yield Problem(
            f"Add brokers or lower {OFFSETS_REPLICATION}: {OFFSETS_TOPIC} needs {state.assigned} brokers",
            headline=no_group,
            gap=f"{OFFSETS_TOPIC} cannot be created" if known.has_consumers else None,
        )
    elif state.minimum > state.assigned and known.version < MIN_ISR_CAPPED:
        yield Problem(
            f"{OFFSETS_TOPIC} has {count(state.assigned, 'replica')} "
            f"and a minimum of {state.minimum}, so before 3.7 every commit is refused",
            headline=no_group,
            gap="every commit of an offset is refused",
            groups_us=PERMANENT_US,
            changes=_more_replicas(subject, OFFSETS_REPLICATION, state, state.minimum + 1),
        )
    elif state.is_degraded:
        is_refused = not state.has_leader or state.in_sync < min(state.minimum, state.assigned)
        is_unsure = not state.has_leader or subject.spec.properties.get(UNCLEAN, "").lower() == "true"
        yield Problem(
            f"Bring {OFFSETS_TOPIC} back in sync: a partition has "
            + (f"{state.in_sync} of {state.assigned} replicas in sync" if state.has_leader else "no leader"),
            headline=f"some consumer groups cannot commit now{stall if state.has_leader else ''}"
            if is_refused
            else None,
            gap=f"a replica of {OFFSETS_TOPIC} that is out of sync may be elected" if is_unsure else None,
            groups_us=UNTIL_REPAIRED_US if is_refused else None,
        )
    elif state.minimum >= state.assigned > 1:
        yield Problem(
            f"with {state.assigned} replicas of {OFFSETS_TOPIC}, groups cannot commit until a stopped broker is back"
            + stall,
            changes=_for_availability(subject, OFFSETS_REPLICATION, MIN_ISR, state),
        )


def with_problems(table: Table, found: Sequence[Problem]) -> dict[str, RowResult]:
    """Return the table with the downtimes and caveats that these problems add to its rows."""
    rows = dict(table)
    for name in table:
        blocking = [problem for problem in found if problem.gap is not None and name in problem.rows]
        outcomes = table[name].outcomes
        if any(problem.voids for problem in blocking):
            outcomes = tuple(FailureOutcome(Evidence()) for _ in outcomes)
        if name != RANDOM:
            outcomes = tuple(reduce(_with_downtime, found, outcome) for outcome in outcomes)
        rows[name] = replace(
            table[name],
            outcomes=outcomes,
            caveats=(*table[name].caveats, *(problem.gap for problem in blocking if problem.gap)),
        )
    return rows


def _with_downtime(outcome: FailureOutcome, problem: Problem) -> FailureOutcome:
    return replace(
        outcome,
        writes_us=_at_least(outcome.writes_us, problem.writes_us),
        groups_us=_at_least(outcome.groups_us, problem.groups_us),
    )


def _at_least(time_us: int | None, least_us: int | None) -> int | None:
    return time_us if least_us is None else max(time_us or 0, least_us)
