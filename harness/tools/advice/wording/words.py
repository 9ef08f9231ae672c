"""The full answer of `advise` in words, as sections that a terminal or Markdown can show.

Each group of topics with the same settings gets three sections: its mildest loss, the changes that help, and a table.
The table has a row for each kind of failure, with what was lost and for how long writes and consumer groups stopped.
Further sections list what was assumed, the known flaws of the release, and the gates.

The simulation shortens all timeouts, so downtimes are multiplied by `times` again.
"""

from collections.abc import Sequence
from dataclasses import dataclass

from fencepost.checkers.core.verdict import INVALID, UNKNOWN, VALID, Verdict
from fencepost.harness.runtime.text.name_lists import some, some_topics
from fencepost.harness.runtime.text.words import joined
from fencepost.harness.spec.configuration import config_of
from fencepost.harness.tools.advice.assessing.assessment import Advice, Assessment
from fencepost.harness.tools.advice.assessing.changes import CONTROLLERS, PLACEMENT, PRICES, SettingChange
from fencepost.harness.tools.advice.assessing.improvements import COPY_LEFT, OFFSETS_KEPT, RECORDS_KEPT, Improvement
from fencepost.harness.tools.advice.cluster.deployment import DeploymentFacts
from fencepost.harness.tools.advice.cluster.flaws import exposures
from fencepost.harness.tools.advice.cluster.layout import has_quorum_racks
from fencepost.harness.tools.advice.cluster.subjects import AdviceSubject
from fencepost.harness.tools.advice.failures.pauses import pause_limits
from fencepost.harness.tools.advice.results.outcome import PERMANENT_US, UNTIL_REPAIRED_US, DataLoss
from fencepost.harness.tools.advice.results.rows import GC_PAUSE, RANDOM, ROWS
from fencepost.harness.tools.advice.results.table import RowResult, Table, verdict_of
from fencepost.harness.tools.advice.wording.fact_words import WORDING, assumed_line, faults
from fencepost.histories.group_partitions import OFFSETS_TOPIC
from fencepost.histories.text.plurals import count
from fencepost.model.bugs.released import missing_fixes
from fencepost.model.configuration.cluster.precedence import ELR, ELR_BY_DEFAULT, MIN_ISR, Holder, Situation, rules_for
from fencepost.model.configuration.known import TOPIC_PROPERTIES
from fencepost.model.configuration.modelled import NEVER

HEADS = ("failure", "records", "offsets", "dups", "writes stop", "groups stop", "meta")
_LOSS_CELLS = {DataLoss.KEPT: "kept", DataLoss.COPY_LEFT: "LOST*", DataLoss.METADATA: "LOST+", DataLoss.NO_COPY: "LOST"}
LOSS_WORDS = {
    DataLoss.COPY_LEFT: "a copy is left, but Kafka elects a replica without it",
    DataLoss.METADATA: "the quorum permanently loses its metadata or its majority, and with it all topics",
    DataLoss.NO_COPY: "no copy is left",
}
_WHILE_DOWN, _PERMANENTLY, _UNKNOWN = "while down", "permanently", "UNKNOWN"
GATE_WORDS = {VALID: "passed", INVALID: "FAILED", UNKNOWN: _UNKNOWN}


@dataclass(frozen=True, slots=True)
class Section:
    """A heading with a short answer and its verdict, a table, and lines of (label, text); each may be empty."""

    heading: str = ""
    answer: str = ""
    verdict: Verdict | None = None
    rows: Sequence[Sequence[str]] = ()
    lines: Sequence[tuple[str, str]] = ()


def group_sections(group: Assessment, times: int, advice: Advice) -> list[Section]:
    """Return a group's sections: mildest loss, changes and table.

    times: the factor by which times were shortened.
    """
    topics = [Section(_topics(group.subject))] if group.subject.topics or len(advice.groups) > 1 else []
    changes = [] if advice.interrupted else _changes(group, times, advice.deployment)
    rows = [_cells(name, row, times) for name, row in group.table.items()]
    pauses = [(GC_PAUSE, line) for line in _pause_lines(group.subject, times) if GC_PAUSE in group.table]
    return [*topics, _summary(group), *changes, Section(rows=rows, lines=[*_legend(group.table), *pauses])]


def _pause_lines(subject: AdviceSubject, times: int) -> list[str]:
    return [
        f"{limit.role} fails over after {pause_words(limit.timeout_us, times)} ({limit.setting}); "
        f"{pause_words(limit.earliest_us, times)} can be enough"
        for limit in pause_limits(subject.spec)
    ]


def pause_words(time_us: int, times: int) -> str:
    """Format the length of a pause in the seconds of the user's cluster."""
    return f"{round(time_us * times / 1_000_000, 1):g} s"


def _topics(subject: AdviceSubject) -> str:
    own = [f"{name}={value}" for name, value in subject.spec.topic_config.items() if name != "min.insync.replicas"]
    racks = [f"partitions with {len(subject.racks)} replicas in one rack"] if subject.racks else []
    settings = [count(subject.replicas, "replica"), f"min.insync.replicas={subject.given_minimum}", *own, *racks]
    if not subject.topics:
        return f"New topics: {', '.join(settings)}"
    return f"{'Topic' if len(subject.topics) == 1 else 'Topics'} {some(subject.topics)}: {', '.join(settings)}"


def _summary(group: Assessment) -> Section:
    table, lines = group.table, []
    verdict = verdict_of(table, table)
    mildest, destroying = group.mildest(), group.mildest(DataLoss.NO_COPY)
    if mildest is not None:
        lines.append(("mildest", _loss_words(mildest, table[mildest])))
    if destroying is not None and destroying != mildest:
        lines.append(("no copy", _loss_words(destroying, table[destroying])))
    if group.fewest_copies is not None:
        lines.append(("copies", _copies_words(group.fewest_copies)))
    losing = len([row for row in table.values() if row.loss])
    answer = {INVALID: f"YES, in {losing} of {len(table)} rows", UNKNOWN: _UNKNOWN, VALID: "NOT IN THESE RUNS"}
    return Section("Can acknowledged records or committed offsets be lost?", answer[verdict], verdict, lines=lines)


def _loss_words(name: str, row: RowResult) -> str:
    losses = {"records": row.records, "offsets": row.offsets}
    worst = joined(what for what, loss in losses.items() if loss == row.loss)
    return f"{name}: {ROWS[name].failure}. {worst.capitalize()} are lost: {LOSS_WORDS[row.loss]}."


def _copies_words(fewest: int) -> str:
    if fewest == 0:
        return "With acks=0 a record counts as sent before any broker has it."
    if fewest == 1:
        return "A record can be acknowledged while only 1 broker has it."
    return f"Every acknowledged record was on at least {fewest} brokers."


def _changes(group: Assessment, times: int, deployment: DeploymentFacts) -> list[Section]:
    lines, subject = [], group.subject.repaired or group.subject
    for action in dict.fromkeys(WORDING[fact.name].action for fact in faults(deployment)):
        lines.append(("first", f"{action}. Any changes below assume it."))
    if group.subject.repaired:
        lines.append(("first", "Bring all replicas back in sync. Any changes below assume that."))
    for number, improvement in enumerate(group.improvements, 1):
        lines += [
            (f"{number}.", joined(change_words(change, subject) for change in improvement.changes)),
            ("  helps", "; ".join(f"{what} in {some(names)}" for what, names in gains(improvement))),
            ("  costs", _costs(improvement, times)),
        ]
    saved = {name for improvement in group.improvements for name in improvement.saves}
    left = [name for name, row in group.table.items() if row.loss and name not in saved and name != RANDOM]
    if left and not group.subject.repaired:
        lines.append(("unfixed", f"No change that was tried prevents the loss in {some(left)}."))
    if not lines:
        return []
    return [Section("Changes that help, cheapest first, each simulated on top of those above", lines=lines)]


def change_words(change: SettingChange, subject: AdviceSubject) -> str:
    """Describe a change: "min.insync.replicas=2 (is 1)". Mention a topic's own value that overrides the change."""
    if change.name == "default.replication.factor" and subject.topics:
        default = f"{change.name}={change.value} and " if subject.has_new_topics else ""
        return f"{default}{change.value} replicas for {some_topics(subject.topics)} (is {change.before})"
    if change.name == PLACEMENT:
        return "replicas spread over all racks"
    if change.name == ELR:
        return "eligible leader replicas (feature eligible.leader.replicas.version=1)"
    before = "never" if change.before == str(NEVER) else change.before
    if change.name == CONTROLLERS and not config_of(subject.spec).kafka.quorum_dynamic:
        return f"a new cluster with {change.value} controllers (is {before}; a static quorum cannot grow)"
    if not change.is_setting:
        return f"{change.value} {change.name} (is {before})"
    own = [
        f"; a topic's own {name}={value} overrides the brokers' setting"
        for name, value in subject.own_settings
        if TOPIC_PROPERTIES.get(name) == change.name and value == change.before
    ]
    if change.name == MIN_ISR and subject.given_minimum > int(before):
        before += f" for {OFFSETS_TOPIC}"
    return f"{change.name}={change.value}{'' if own else _place(change, subject)} (is {before}{''.join(own)})"


def _place(change: SettingChange, subject: AdviceSubject) -> str:
    """Say where a setting belongs, if dedicated controllers read it. They do so in the same cases in all releases."""
    spec = subject.spec
    if spec.mode != "kraft" or spec.shape.combined:
        return ""
    situation = Situation(spec.mode, ELR_BY_DEFAULT, config_of(spec).kafka.eligible_leader_replicas_enable)
    holders = {holder for rule in rules_for(change.name, situation) for holder in rule.holders}
    if Holder.CONTROLLER not in holders:
        return ""
    return " on all nodes" if Holder.BROKER in holders else " on the controllers"


def when(names: Sequence[str]) -> str:
    """Describe rows by the failure of the first: "if one broker loses power (and in 2 more rows)"."""
    first = "with random faults" if names[0] == RANDOM else f"if {ROWS[names[0]].failure}"
    return f"{first} (and in {count(len(names) - 1, 'more row')})" if len(names) > 1 else first


def gains(improvement: Improvement) -> list[tuple[str, Sequence[str]]]:
    """Return each gain of an improvement with its rows, the greatest gain first."""

    def softened(how: str) -> list[str]:
        return [name for name, its in improvement.softens.items() if its == how]

    rows: dict[str, Sequence[str]] = {
        "no loss": improvement.saves,
        "records are kept": softened(RECORDS_KEPT),
        "offsets are kept": softened(OFFSETS_KEPT),
        "a copy is left": softened(COPY_LEFT),
        "no duplicates": improvement.deduplicates,
        "the quorum keeps its majority, and metadata can change": improvement.unblocks_metadata,
    }
    return [(gain, names) for gain, names in rows.items() if names]


def _costs(improvement: Improvement, times: int) -> str:
    costs = []
    if improvement.stops_writes:
        costs.append(f"writes stop while nodes are down in {some(improvement.stops_writes)}")
    if only_groups := [name for name in improvement.stops_groups if name not in improvement.stops_writes]:
        costs.append(f"groups stop while nodes are down in {some(only_groups)}")
    costs += [
        f"writes stop for {downtime_words(time_us, times)} in {name}" for name, time_us in improvement.slows.items()
    ]
    prices = dict.fromkeys(PRICES[change.name] for change in improvement.changes if change.name in PRICES)
    return "; ".join([*(costs or ["no added downtime in these runs"]), *prices])


def downtime_words(time_us: int | None, times: int) -> str:
    """Format a downtime in the seconds of the user's cluster."""
    if time_us is None:
        return "-"
    if time_us >= UNTIL_REPAIRED_US:
        return _PERMANENTLY if time_us >= PERMANENT_US else _WHILE_DOWN
    return f"{max(1, round(time_us * times / 1_000_000))} s" if time_us else "no"


def _cells(name: str, row: RowResult, times: int) -> tuple[str, ...]:
    """Return a row's cells. If the evidence has a gap, only the losses and outages that were seen are known."""
    is_known = not row.evidence.reasons

    def data(loss: DataLoss | None) -> str:
        if not loss and not is_known:
            return _UNKNOWN
        return "-" if loss is None else _LOSS_CELLS[loss]

    def downtime(time_us: int | None) -> str:
        is_lasting = (time_us or 0) >= UNTIL_REPAIRED_US
        return (
            downtime_words(time_us, times)
            if not row.doubts_about_downtime or is_lasting or name == RANDOM
            else _UNKNOWN
        )

    without_duplicates = "no" if is_known else "?"
    duplicates = "yes" if row.duplicates else without_duplicates
    metadata = {True: "ok", False: "STOP", None: "-" if row.controller_us is None else "?"}[row.metadata_can_change]
    downtimes = downtime(row.writes_us), downtime(row.groups_us)
    return name, data(row.records), data(row.offsets), duplicates, *downtimes, metadata


def _legend(table: Table) -> list[tuple[str, str]]:
    """Explain the cells that occur in the table."""
    rows = table.values()
    losses = {loss for row in rows for loss in (row.records, row.offsets)}
    lines = [(_LOSS_CELLS[loss], words) for loss, words in reversed(LOSS_WORDS.items()) if loss in losses]
    if any(row.duplicates for row in rows):
        lines.append(("dups", "a producer's retry writes a record twice"))
    downtimes_us = [time_us or 0 for row in rows for time_us in (row.writes_us, row.groups_us)]
    if any(UNTIL_REPAIRED_US <= time_us < PERMANENT_US for time_us in downtimes_us):
        lines.append(("while", "unavailable until the nodes are back, however long that takes"))
    lines.append(("meta", "whether metadata can still change; STOP: no failover, new topic or broker start"))
    if RANDOM in table and table[RANDOM].loss:
        lines.append((RANDOM, f"the worst loss came after these faults: {', '.join(table[RANDOM].losing[0].faults)}"))
    reasons: dict[str, list[str]] = {}
    for name, row in table.items():
        for reason in row.doubts_about_downtime:
            reasons.setdefault(reason, []).append(name)
    return [*lines, *((_UNKNOWN, f"{some(names)}: {reason}") for reason, names in reasons.items())]


def assumptions(advice: Advice) -> list[str]:
    """Return what the simulation assumed because the input does not say it."""
    release, spec = advice.release, advice.groups[0].subject.spec
    source = f"by {release.source}" if release.source else "change it with --kafka-version"
    features = ""
    if spec.mode == "kraft" and release.can_have_elr:
        is_on = config_of(spec).kafka.eligible_leader_replicas_enable
        features = f", {'with' if is_on else 'without'} eligible leader replicas" + (
            " as in a new cluster" if is_on and ELR not in spec.sources else ""
        )
    repaired = f"the repaired model has {missing_fixes(release.name, release.mode)} fixes that it lacks"
    lines = [f"Kafka {release.name} ({source}){features}; {repaired} (see `fencepost run --as-released`)"]
    if facts := assumed_line(advice.deployment):
        lines.append(facts)
    if spec.mode == "migration":
        lines.append("the cluster is still on ZooKeeper; only random faults hit the migration (see --migration)")
    if not spec.producer_properties:
        lines.append(
            "producers use acks=all and idempotence, except with random faults (--producer-properties gives yours)"
        )
    if not any(group.subject.is_transaction_log for group in advice.groups):
        lines.append("no client uses transactions, so __transaction_state is not assessed")
    if any(spec.shape.racks) and not has_quorum_racks(spec.shape, spec.mode):
        quorum = "ZooKeeper servers" if spec.mode != "kraft" else "controllers"
        lines.append(f"no rack holds half of the {quorum} or more")
    return lines


def retention_section(advice: Advice, in_brief: str) -> Section:
    """Return the row `expired-records`, and the topics that were taken for state topics."""
    stores: dict[str, dict[str, None]] = {}
    for policy in advice.forecast.policies:
        if policy.purpose:
            stores.setdefault(policy.purpose.value, {})[policy.topic.name] = None
    lines = [("", in_brief), *(("store", f"{some(list(names))}: {held}") for held, names in stores.items())]
    rows = [_cells(name, row, 1) for name, row in advice.own_rows.items()]
    return Section("What retention keeps", rows=rows, lines=lines)


def flaws_section(advice: Advice) -> Section:
    """Return the section on the known flaws that can affect the cluster."""
    found = exposures(advice.release, [group.subject for group in advice.groups])
    lines = [
        ("confirmed" if flaw.confirmed else "suspected", f"{flaw.id}: {flaw.effect}; {flaw.remedy}") for flaw in found
    ]
    return Section(
        f"Known flaws of Kafka {advice.release.name} that can affect this configuration",
        lines=[*lines, ("", "These are not in the table. `fencepost bugs show ID` describes one.")],
    )


def gates_section(advice: Advice) -> list[Section]:
    """The result of --must-survive and --must-stay-writable, if they were given."""
    verdict, table, plan = advice.gate_verdict, advice.table, advice.plan
    if verdict is None:
        return []
    lines = [(GATE_WORDS[table[name].verdict], f"--must-survive {name}") for name in plan.must_survive]
    lines += [(GATE_WORDS[table[name].writable], f"--must-stay-writable {name}") for name in plan.must_stay_writable]
    return [Section("Gates", GATE_WORDS[verdict].upper(), verdict, lines=lines)]
