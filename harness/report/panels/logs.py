"""The replicas' logs of one partition side by side, at the decisive moments.

A moment is a position in the history: that of the violation, or of a step that led to it. `past` gives the state
there. A contrary step is one in which a node acted against the cluster's true state. Each card shows one moment.

All moments share their columns. A column is a range of offsets in which no log changes its epoch or ends.
"""

from collections.abc import Mapping, Sequence
from itertools import pairwise
from typing import Any

from fencepost.checkers.state.snapshots import Log, Logs
from fencepost.harness.analysis.past import Past, producer_of
from fencepost.harness.report.panels.tables import Cells, Moment, distinct, heading, table
from fencepost.histories import vocabulary as ev
from fencepost.histories.plurals import count

#: (record, leader epoch) -> (producer id, "data" | "COMMIT" | "ABORT"), for transactional records and markers
_Kinds = Mapping[tuple[str, int], tuple[int, str]]
_MAX_MOMENTS, _MAX_COLUMNS = 3, 6


def log_panel(
    past: Past, partition: str, moments: Sequence[Moment], steps: Sequence[Mapping[str, Any]]
) -> dict[str, Any] | None:
    """Return {title, columns: [text], cards: [{`heading`, note, rows: [{name, role, cells, high_watermark}]}]}.

    A cell is None or {epoch, text, state: committed/uncommitted/diverging/missing, aborted}. A row's high_watermark is
    the number of columns below it. Empty logs give a table of roles, and a history without logs gives None.
    """
    brokers = sorted(past.logs(partition).at(moments[-1].index).replicas)
    if not brokers:
        return None

    def roles(index: int) -> Cells:
        found = {past.names(broker): _role(past, partition, broker, index) for broker in brokers}
        cells = {name: (role, "leads" if role.startswith("leader") else "") for name, role in found.items()}
        return {"controller": (_metadata_words(past, partition, index).removeprefix("Controller: "), ""), **cells}

    shown, kinds = _decisive(past, partition, moments, steps), _kinds(past, partition)
    columns = _columns([past.logs(partition).at(group[0].index) for group in shown], kinds)
    if not columns:
        return table(f"The replicas of {partition}, all empty", moments, roles)
    return {
        "kind": "logs",
        "title": f"The replicas of {partition}",
        "columns": [str(low) if high == low + 1 else f"{low}\N{EN DASH}{high - 1}" for low, high in columns],
        "cards": [
            {
                **heading(group),
                "note": _metadata_words(past, partition, group[0].index),
                "rows": [_row(past, partition, broker, group[0].index, columns, kinds) for broker in brokers],
            }
            for group in shown
        ],
    }


def _kinds(past: Past, partition: str) -> _Kinds:
    return {
        (record, append.leader_epoch): (producer, append.marker[0] if append.marker else "data")
        for append in past.all(ev.LogAppend, key=partition)
        if (producer := producer_of(append)) is not None
        for record in append.records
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

    def state(index: int) -> Any:
        replicas = logs.at(index).replicas.items()
        rows = {node: (log.end, log.high_watermark, _role(past, partition, node, index)) for node, log in replicas}
        return rows, _metadata_words(past, partition, index)

    groups = [group for group, (rows, _) in distinct(moments, state) if rows]
    groups = [[one for one in group if not one.mark.startswith("before")] or group for group in groups]
    ranked = sorted(groups, key=lambda group: (not any(one in wanted for one in group), -group[0].index))
    return sorted(ranked[:_MAX_MOMENTS], key=lambda group: group[0].index)


def _columns(states: Sequence[Logs], kinds: _Kinds) -> list[tuple[int, int]]:
    """Return the ranges of offsets: the last ones, or those from the first lost or diverging record on."""
    differences = (log.differs_from(logs.committed) for logs in states for log in logs.replicas.values())
    wrong = [offset for offset in differences if offset is not None]
    edges = {0, *wrong}
    for log in (log for logs in states for log in (*logs.replicas.values(), logs.committed)):
        each = [(entry.epoch, kinds.get((entry.record, entry.epoch))) for entry in log.entries[: log.end]]
        edges.update((log.end, log.high_watermark), (one for one in range(1, log.end) if each[one] != each[one - 1]))
    if max(edges) <= _MAX_COLUMNS:
        edges.update(range(max(edges)))
    ranges = list(pairwise(sorted(edges)))
    first = next((place for place, (low, _) in enumerate(ranges) if low in wrong), len(ranges))
    return ranges[max(0, min(first, len(ranges) - _MAX_COLUMNS)) :][:_MAX_COLUMNS]


def _metadata_words(past: Past, partition: str, index: int) -> str:
    metadata = past.metadata.at(index)
    state = metadata.partitions.get(partition)
    if state is None:
        return "Controller: the topic is deleted" if partition in metadata.changed else ""
    leader = "no leader" if state.leader < 0 else f"leader {state.leader}"
    eligible = f", eligible {list(state.eligible_leader_replicas)}" if state.eligible_leader_replicas else ""
    return f"Controller: {leader}, ISR {list(state.isr)}, replicas {list(state.replicas)}{eligible}"


def _row(
    past: Past, partition: str, broker: int, index: int, columns: Sequence[tuple[int, int]], kinds: _Kinds
) -> dict[str, Any]:
    logs, state = past.logs(partition).at(index), past.metadata.at(index).partitions.get(partition)
    log, committed = logs.of(broker), logs.committed
    leader = committed if state is None else logs.of(state.leader)
    cells: list[dict[str, Any] | None] = []
    for low, high in columns:
        entry = log.at(low)
        if entry is None:
            is_required = state is not None and state.may_elect(broker) and low < committed.end
            cells.append({"state": "missing", "text": "missing"} if is_required else None)
            continue
        right = (committed.at(low) or leader.at(low)) if log.topic_id == committed.topic_id else None
        is_diverging = right is not None and (right.record, right.epoch) != (entry.record, entry.epoch)
        status = "diverging" if is_diverging else "committed" if low < log.high_watermark else "uncommitted"
        producer, kind = kinds.get((entry.record, entry.epoch), (None, "data"))
        is_named = high == low + 1 and not partition.startswith("__")  # a coordinator's records have no short names
        text = kind if kind != "data" else entry.record if is_named else count(high - low, "record")
        is_aborted = kind == "data" and producer is not None and _ending(kinds, log, low, producer) == "ABORT"
        cells.append({"state": status, "epoch": entry.epoch, "aborted": is_aborted, "text": text})
    name, role = past.names(broker), _role(past, partition, broker, index)
    below = sum(high <= log.high_watermark for _, high in columns)
    return {"name": name, "role": role, "cells": cells, "high_watermark": below}


def _ending(kinds: _Kinds, log: Log, offset: int, producer: int) -> str | None:
    """Return the marker that ends the transaction of a record, if the log has it."""
    later = filter(None, (kinds.get((entry.record, entry.epoch)) for entry in log.entries[offset : log.end]))
    return next((kind for writer, kind in later if writer == producer and kind != "data"), None)


def _role(past: Past, partition: str, broker: int, index: int) -> str:
    topic_id, replica = (
        past.logs(partition).at(index).of(broker).topic_id,
        past.replicas(partition).at(index).get(broker),
    )
    if past.stopped(broker, index + 1):
        return "down"
    if topic_id is None:
        return "no replica"
    if past.deletion(topic_id, index + 1):
        return "has the deleted topic"
    if replica is None or not replica.role:
        return "not started"
    isr = f", ISR\N{NO-BREAK SPACE}{','.join(map(str, replica.isr))}" if replica.leads else ""
    return f"{replica.role}, epoch {replica.epoch}{isr}"
