"""The replicas' logs of one partition side by side, at the decisive moments.

All moments share their columns. A column is a range of offsets in which no log changes its epoch or ends.
"""

from collections.abc import Mapping, Sequence
from itertools import pairwise
from typing import Any

from fencepost.harness.analysis.facts.logs import Entry, Log, PartitionLogs
from fencepost.harness.analysis.facts.past import Past
from fencepost.harness.report.panels.moments import Moment, distinct, heading
from fencepost.harness.report.panels.tables import table

_MAX_MOMENTS, _MAX_COLUMNS = 3, 6


def log_panel(
    past: Past, partition: str, moments: Sequence[Moment], steps: Sequence[Mapping[str, Any]]
) -> dict[str, Any] | None:
    """Return {title, columns: [text], cards: [{`heading`, note, rows: [{name, role, cells, high_watermark}]}]}.

    A cell is None or {epoch, text, state: committed/uncommitted/diverging/missing, aborted}. A row's high_watermark is
    the number of columns below it. Empty logs give a table of roles, and a history without logs gives None.
    """
    logs = past.logs(partition)
    brokers = sorted(logs.after(moments[-1].index))
    if not brokers:
        return None
    shown = _decisive(past, partition, moments, steps)
    states = [
        log
        for group in shown
        for index in (group[0].index,)
        for log in (*logs.after(index).values(), logs.committed(index))
    ]
    columns = _columns(
        logs,
        states,
        [(log, logs.committed(group[0].index)) for group in shown for log in logs.after(group[0].index).values()],
    )
    if not columns:
        return table(
            f"The replicas of {partition}, all empty",
            moments,
            lambda index: {
                "controller": (_metadata_words(past, partition, index).removeprefix("Controller: "), ""),
                **{
                    past.names(broker): (role, "leads" if role.startswith("leader") else "")
                    for broker in brokers
                    for role in (_role(past, logs.after(index).get(broker, Log()), broker, index),)
                },
            },
        )
    return {
        "kind": "logs",
        "title": f"The replicas of {partition}",
        "columns": [str(low) if high == low + 1 else f"{low}\N{EN DASH}{high - 1}" for low, high in columns],
        "cards": [
            {
                **heading(group),
                "note": _metadata_words(past, partition, group[0].index),
                "rows": [_row(past, partition, broker, group[0].index, columns) for broker in brokers],
            }
            for group in shown
        ],
    }


def _decisive(
    past: Past, partition: str, moments: Sequence[Moment], steps: Sequence[Mapping[str, Any]]
) -> list[list[Moment]]:
    """Choose the violation, the last step against the cluster's state with the moment before it, then the latest."""
    logs = past.logs(partition)
    contrary = [place for place, step in enumerate(steps) if step["kind"] == "contrary"]
    wanted = [moments[-1]]
    if contrary:
        step, moment = steps[contrary[-1]], moments[contrary[-1]]
        before = Moment(f"before {moment.mark}", moment.time_us, min([*step["events"], step["position"] + 1]) - 1)
        wanted += [moment, before]
        moments = sorted([*moments, before], key=lambda one: (one.index, not one.mark.startswith("before")))
    groups = [
        group
        for group, _ in distinct(
            moments,
            lambda index: (
                {node: (*log[2:], past.stopped(node, index + 1)) for node, log in logs.after(index).items()},
                _metadata_words(past, partition, index),
            ),
        )
    ]
    groups = [
        [one for one in group if not one.mark.startswith("before")] or group
        for group in groups
        if logs.after(group[0].index)
    ]
    ranked = sorted(groups, key=lambda group: (not any(one in wanted for one in group), -group[0].index))
    return sorted(ranked[:_MAX_MOMENTS], key=lambda group: group[0].index)


def _columns(logs: PartitionLogs, states: Sequence[Log], pairs: Sequence[tuple[Log, Log]]) -> list[tuple[int, int]]:
    """Return the ranges of offsets: the last ones, or those from the first lost or diverging record on."""

    def kind(entry: Entry | None) -> Any:
        return entry and (entry.epoch, logs.transactions.get(entry))

    wrong = [offset for log, committed in pairs if (offset := log.differs_from(committed)) is not None]
    edges = {0, *wrong}
    for log in states:
        edges.update((log.end, log.high_watermark))
        edges.update(offset for offset in range(1, log.end) if kind(log.at(offset)) != kind(log.at(offset - 1)))
    if max(edges) <= _MAX_COLUMNS:
        edges.update(range(max(edges)))
    ranges = list(pairwise(sorted(edges)))
    first = next((place for place, (low, _) in enumerate(ranges) if low in wrong), len(ranges))
    return ranges[max(0, min(first, len(ranges) - _MAX_COLUMNS)) :][:_MAX_COLUMNS]


def _metadata_words(past: Past, partition: str, index: int) -> str:
    change, state = past.metadata(partition, index + 1)
    if not state:
        return "" if change is None else "Controller: the topic is deleted"
    eligible = list(state.get("eligible_leader_replicas", ()))
    leader = "no leader" if state.get("leader", -1) < 0 else f"leader {state['leader']}"
    return f"Controller: {leader}, ISR {list(state.get('isr', ()))}, replicas {list(state.get('replicas', ()))}" + (
        f", eligible {eligible}" if eligible else ""
    )


def _row(past: Past, partition: str, broker: int, index: int, columns: Sequence[tuple[int, int]]) -> dict[str, Any]:
    logs, state = past.logs(partition), past.metadata(partition, index + 1)[1]
    log, committed = logs.after(index).get(broker, Log()), logs.committed(index)
    leader = logs.after(index).get(state.get("leader", -1), committed)
    may_lead = broker in (*state.get("isr", ()), *state.get("eligible_leader_replicas", ()))
    cells: list[dict[str, Any] | None] = []
    for low, high in columns:
        entry = log.at(low)
        if low >= log.end:
            cells.append({"state": "missing", "text": "missing"} if may_lead and low < committed.end else None)
            continue
        right = (committed.at(low) or leader.at(low)) if log.topic_id == committed.topic_id else None
        producer, kind = logs.transactions.get(entry, (None, "data")) if entry else (None, "data")
        cells.append(
            {
                "state": "diverging"
                if entry and right and entry != right
                else "committed"
                if low < log.high_watermark
                else "uncommitted",
                "epoch": entry and entry.epoch,
                "aborted": kind == "data" and _ending(logs, log, low, producer) == "ABORT",
                "text": kind
                if kind != "data"
                else entry.record
                if entry and high == low + 1
                else f"{high - low} records",
            }
        )
    return {
        "name": past.names(broker),
        "role": _role(past, log, broker, index),
        "cells": cells,
        "high_watermark": sum(high <= log.high_watermark for _, high in columns),
    }


def _ending(logs: PartitionLogs, log: Log, offset: int, producer: int | None) -> str | None:
    """Return the marker that ends the transaction of a record, if the log has it."""
    if producer is None:
        return None
    later = (logs.transactions.get(entry) for entry in log.entries[offset : log.end] if entry)
    return next((one[1] for one in later if one is not None and one[0] == producer and one[1] != "data"), None)


def _role(past: Past, log: Log, broker: int, index: int) -> str:
    if past.stopped(broker, index + 1):
        return "down"
    if log.topic_id is None:
        return "no replica"
    if past.deletion(log.topic_id, index + 1):
        return "has the deleted topic"
    if log.role == "leader":
        return f"leader, epoch {log.epoch}, ISR\N{NO-BREAK SPACE}{','.join(map(str, log.isr))}"
    return f"follower, epoch {log.epoch}" if log.role else "not started"
