"""The answer of `advise` as JSON data.

`threats` repeats the rows that have a name as a threat, with the settings that prevent their loss.

What a row has not measured is null or "unknown", never "kept". `times` converts the simulation's shortened times back
to the user's seconds.
"""

from dataclasses import asdict
from typing import Any

from fencepost.harness.options.cluster_files.described.facts import Fact
from fencepost.harness.results.analysis.outages.totals import OutageStats
from fencepost.harness.tools.advice.assessing.assessment import Advice, Assessment
from fencepost.harness.tools.advice.assessing.improvements import Improvement
from fencepost.harness.tools.advice.failures.pauses import pause_limits
from fencepost.harness.tools.advice.results.outcome import PERMANENT_US, UNTIL_REPAIRED_US, DataLoss
from fencepost.harness.tools.advice.results.rows import ROWS
from fencepost.harness.tools.advice.results.table import RowResult, Table
from fencepost.harness.tools.advice.retention.policies import SIZE, TIME
from fencepost.harness.tools.advice.wording.consumers import offsets_retention_ms

_LOSSES = {
    DataLoss.KEPT: "kept",
    DataLoss.COPY_LEFT: "lost-copy-left",
    DataLoss.METADATA: "lost-metadata",
    DataLoss.NO_COPY: "lost-no-copy",
}
#: The single-node failures, whose outages the JSON field `downtime` adds up.
_SINGLE = ("controller", "power", "disk")


def advice_data(advice: Advice, times: int) -> dict[str, Any]:
    """Return the result tables, the results of the CI gates and the summary as JSON data.

    times: the factor by which times were shortened.
    """
    table, downtime = advice.table, OutageStats()
    for name, row in table.items():
        if name in _SINGLE:
            for outcome in row.outcomes:
                downtime.add(outcome.downtime)
    return {
        "verdict": advice.verdict,
        "rows": rows_data(table, times),
        "rows_left_out": advice.left_out,
        "example_cluster": advice.example and asdict(advice.example),
        "failover_after_pause": [
            {
                "role": limit.role,
                "setting": limit.setting,
                "seconds": limit.timeout_us * times / 1_000_000,
                "earliest_seconds": limit.earliest_us * times / 1_000_000,
            }
            for limit in pause_limits(advice.groups[0].subject.spec)
        ],
        "mildest_loss": next((name for name, row in table.items() if row.loss), None),
        "groups": [_group(group, times) for group in advice.groups],
        "gates": None if advice.gate_verdict is None else _gates(advice),
        "threats": [_threat(advice, name, row) for name, row in table.items() if ROWS[name].threat],
        "facts": [fact_data(fact) for fact in advice.deployment.facts],
        "retention": _retention(advice),
        "away": downtime.to_data(),
        "other_rules": advice.other_rules,
        "interrupted": advice.interrupted,
    }


def _retention(advice: Advice) -> dict[str, Any]:
    by_time, by_size = advice.forecast.shortest(TIME), advice.forecast.shortest(SIZE)
    return {
        "records_ms": by_time and by_time[0],
        "store_outage": advice.forecast.store_outage or None,
        "partition_bytes": by_size and by_size[0],
        "offsets_ms": offsets_retention_ms(advice),
        "findings": [
            {
                "harm": finding.harm.value,
                "text": finding.text,
                "topics": [topic.name for topic in finding.topics if topic.name],
                "settings": dict(finding.settings),
                "source": finding.source or None,
            }
            for finding in advice.forecast.findings
        ],
    }


def _gates(advice: Advice) -> dict[str, Any]:
    return {
        "verdict": advice.gate_verdict,
        "must_survive": {name: advice.table[name].verdict for name in advice.plan.must_survive},
        "must_stay_writable": {name: advice.table[name].writable for name in advice.plan.must_stay_writable},
    }


def rows_data(table: Table, times: int) -> list[dict[str, Any]]:
    """Return the rows of a table as JSON data. Downtimes are in the seconds of the user's cluster."""
    return [
        {
            "name": name,
            "failure": ROWS[name].failure,
            "verdict": row.verdict,
            "runs": row.runs,
            "lost": len(row.losing),
            "records": _loss(row, row.records),
            "offsets": _loss(row, row.offsets),
            "duplicates": row.duplicates or (None if row.evidence.reasons else False),
            "writes": _downtime(row, row.writes_us, times),
            "groups": _downtime(row, row.groups_us, times),
            "controller": _downtime(row, row.controller_us, times),
            "metadata_can_change": row.metadata_can_change,
            "example": row.losing[0].example if row.losing else None,
            "evidence": row.evidence.to_json(),
            "faults": list(row.losing[0].faults) if row.losing else [],
        }
        for name, row in table.items()
    ]


def fact_data(fact: Fact) -> dict[str, Any]:
    """Return an entry of the JSON field `facts`."""
    return {
        "name": fact.name.value,
        "holds": fact.holds,
        "assumed": fact.is_assumed,
        "source": fact.source.value,
        "origin": fact.origin or None,
        "finding": fact.words,
    }


def _loss(row: RowResult, loss: DataLoss | None) -> str | None:
    """Return the JSON name of a row's data loss. It is "unknown" if none was seen, but the evidence has gaps."""
    if not loss and row.evidence.reasons:
        return "unknown"
    return None if loss is None else _LOSSES[loss]


def _downtime(row: RowResult, time_us: int | None, times: int) -> dict[str, Any] | None:
    if time_us is None or (time_us < UNTIL_REPAIRED_US and row.doubts_about_downtime):
        return None
    if time_us >= UNTIL_REPAIRED_US:
        return {"resumes": "never" if time_us >= PERMANENT_US else "after-repair", "seconds": None}
    return {"resumes": "by-itself", "seconds": round(time_us * times / 1_000_000, 1)}


def _group(group: Assessment, times: int) -> dict[str, Any]:
    subject = group.subject
    return {
        "topics": list(subject.topics),
        "new_topics": subject.has_new_topics,
        "replicas": subject.replicas,
        "min_insync_replicas": subject.minimum,
        "topic_config": subject.spec.topic_config,
        "replicas_in_one_rack": len(subject.racks) or None,
        "mildest_loss": group.mildest(),
        "obstacles": [problem.sentence for problem in group.problems],
        "fewest_copies": group.fewest_copies,
        "rows": rows_data(group.table, times),
        "improvements": [_improvement(improvement, times) for improvement in group.improvements],
    }


def _improvement(improvement: Improvement, times: int) -> dict[str, Any]:
    return {
        **asdict(improvement),
        "slows": {name: round(time_us * times / 1_000_000, 1) for name, time_us in improvement.slows.items()},
    }


def _threat(advice: Advice, name: str, row: RowResult) -> dict[str, Any]:
    """Return an entry of `threats`. Its changes are those for the weakest group that loses data in this row."""
    changes, still_lost = next(
        (group.settings_for[name] for group in advice.groups if name in group.settings_for), (None, 0)
    )
    return {
        "threat": ROWS[name].threat,
        "words": ROWS[name].failure,
        "runs": row.runs,
        "lost": len(row.losing),
        "example": row.losing[0].example if row.losing else None,
        "changes": None if changes is None else [asdict(change) for change in changes],
        "still_lost": still_lost,
    }
