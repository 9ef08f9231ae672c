"""The replicas' logs of one partition side by side, at the decisive moments.

A moment is a position in the history: that of the violation, or of a step that led to it. `history_index` gives the
state there. A contrary step is one in which a node acted against the cluster's true state. Each card shows one moment.

All moments share their columns. A column is a range of offsets in which no log changes its epoch or ends.

The result is JSON data for the HTML report. It lets the reader see, for example, that a new leader lacks a committed
record. `history_index.logs(partition).at(index)` has each replica's log after that event, and `committed`: the records
that have been committed so far. `history_index.metadata` has the controller's view.
"""

from collections.abc import Mapping, Sequence
from functools import partial
from itertools import pairwise
from typing import Any, NamedTuple

from fencepost.checkers.state.snapshots import Log, Logs
from fencepost.harness.results.analysis.facts.tiers import local_words, stored_at
from fencepost.harness.results.analysis.history_index import HistoryIndex, producer_of
from fencepost.harness.results.report.panels.tables import Cells, PanelMoment, distinct, heading, table
from fencepost.harness.results.violations.explanation import ExplanationStep
from fencepost.histories import vocabulary as ev
from fencepost.histories.text.plurals import count


class _Transactional(NamedTuple):
    """An entry of a log that belongs to a transaction.

    marker: "COMMIT" or "ABORT"; None for a record.
    """

    producer: int
    marker: str | None


class _Role(NamedTuple):
    """What a broker is for the partition, in its own view."""

    words: str
    leads: bool = False


#: By the entry's record and leader epoch.
type _Kinds = Mapping[tuple[str, int], _Transactional]
_MAX_MOMENTS, _MAX_COLUMNS = 3, 6


def log_panel(
    history_index: HistoryIndex, partition: str, moments: Sequence[PanelMoment], steps: Sequence[ExplanationStep]
) -> dict[str, Any] | None:
    """Return the replicas' logs of a partition at the steps to a violation, as the report draws them.

    That is {title, columns: [text], cards: [{`heading`, note, rows: [{name, role, cells, high_watermark}]}]}.

    A cell is None or {epoch, text, state: committed/uncommitted/unsure/diverging/missing, aborted}. A row's
    high_watermark is the number of columns below it, or None if it is not known.
    Empty logs give a table of roles, and a history without logs gives None.
    """
    brokers = sorted(history_index.logs(partition).at(moments[-1].index).replicas)
    if not brokers:
        return None

    shown = _decisive(history_index, partition, moments, steps)
    kinds = _kinds(history_index, partition)
    columns = _columns([history_index.logs(partition).at(group[0].index) for group in shown], kinds)
    if not columns:
        return table(
            f"The replicas of {partition}, all empty", moments, partial(_roles, history_index, partition, brokers)
        )
    cards = []
    for group in shown:
        index = group[0].index
        metadata = _metadata_words(history_index, partition, index)
        rows = [_row(history_index, partition, broker, index, columns, kinds) for broker in brokers]
        cards.append({**heading(group), "note": f"Controller: {metadata}" if metadata else "", "rows": rows})
    labels = [str(low) if high == low + 1 else f"{low}\N{EN DASH}{high - 1}" for low, high in columns]
    return {"kind": "logs", "title": f"The replicas of {partition}", "columns": labels, "cards": cards}


def tiers_panel(history_index: HistoryIndex, partition: str, moments: Sequence[PanelMoment]) -> dict[str, Any] | None:
    """Return a table of the offsets in remote storage and on each replica, or None if nothing was uploaded."""

    def state(index: int) -> Cells:
        cells = {"the remote store": (stored_at(history_index, partition, index), "")}
        for broker, log in sorted(history_index.logs(partition).at(index).replicas.items()):
            style = "leads" if _role(history_index, partition, broker, index).leads else ""
            cells[history_index.names(broker)] = f"{local_words(log)} on disk\nlog start {log.start}", style
        return cells

    return (
        table(f"The tiers of {partition}", moments, state)
        if history_index.all(ev.SegmentStored, key=partition)
        else None
    )


def _roles(history_index: HistoryIndex, partition: str, brokers: Sequence[int], index: int) -> Cells:
    cells = {"controller": (_metadata_words(history_index, partition, index), "")}
    for broker in brokers:
        role = _role(history_index, partition, broker, index)
        cells[history_index.names(broker)] = role.words, "leads" if role.leads else ""
    return cells


def _kinds(history_index: HistoryIndex, partition: str) -> _Kinds:
    return {
        (record, append.leader_epoch): _Transactional(producer, append.marker[0] if append.marker else None)
        for append in history_index.all(ev.LogAppend, key=partition)
        if (producer := producer_of(append)) is not None
        for record in append.records
    }


def _decisive(
    history_index: HistoryIndex, partition: str, moments: Sequence[PanelMoment], steps: Sequence[ExplanationStep]
) -> list[list[PanelMoment]]:
    """Choose when to show the logs: at the violation, before and after the last wrong step, then at later steps."""
    logs = history_index.logs(partition)
    contrary = [position for position, step in enumerate(steps) if step.kind == "contrary"]
    wanted = [moments[-1]]
    before = None
    if contrary:
        step, moment = steps[contrary[-1]], moments[contrary[-1]]
        before = PanelMoment(f"before {moment.mark}", moment.time_us, min([*step.events, step.position + 1]) - 1)
        wanted += [moment, before]
        moments = sorted([*moments, before], key=lambda moment: (moment.index, moment is not before))

    def state(index: int) -> Any:
        replicas = logs.at(index).replicas.items()
        rows = {
            node: (log.end, log.high_watermark, _role(history_index, partition, node, index)) for node, log in replicas
        }
        return rows, _metadata_words(history_index, partition, index)

    # Consecutive moments with the same state share a card. The label "before" stays only on a card of its own.
    groups = [group for group, (rows, _) in distinct(moments, state) if rows]
    groups = [[moment for moment in group if moment is not before] or group for group in groups]
    ranked = sorted(groups, key=lambda group: (not any(moment in wanted for moment in group), -group[0].index))
    return sorted(ranked[:_MAX_MOMENTS], key=lambda group: group[0].index)


def _columns(states: Sequence[Logs], kinds: _Kinds) -> list[tuple[int, int]]:
    """Return a range of offsets for each column: the logs' ends, or from the first lost or diverging record on."""
    differences = (log.differs_from(logs.committed) for logs in states for log in logs.replicas.values())
    wrong = [offset for offset in differences if offset is not None]
    edges = {0, *wrong}
    for logs in states:
        for log in (*logs.replicas.values(), logs.committed):
            edges |= _edges(log, kinds)
    if max(edges) <= _MAX_COLUMNS:
        # The logs are so short that each offset gets a column.
        edges.update(range(max(edges)))
    ranges = list(pairwise(sorted(edges)))
    first = next((column for column, (low, _) in enumerate(ranges) if low in wrong), len(ranges))
    start = max(0, min(first, len(ranges) - _MAX_COLUMNS))
    return ranges[start : start + _MAX_COLUMNS]


def _edges(log: Log, kinds: _Kinds) -> set[int]:
    """Return the offsets at which a log needs a new column."""
    looks = [(entry.epoch, kinds.get((entry.record, entry.epoch))) for entry in log.entries[: log.end]]
    changes = {offset for offset in range(1, log.end) if looks[offset] != looks[offset - 1]}
    return changes | {log.end, log.high_watermark}


def _metadata_words(history_index: HistoryIndex, partition: str, index: int) -> str:
    metadata = history_index.metadata.at(index)
    state = metadata.partitions.get(partition)
    if state is None:
        return "the topic is deleted" if partition in metadata.changed else ""
    leader = "no leader" if state.leader < 0 else f"leader {state.leader}"
    eligible = f", eligible {list(state.eligible_leader_replicas)}" if state.eligible_leader_replicas else ""
    return f"{leader}, ISR {list(state.isr)}, replicas {list(state.replicas)}{eligible}"


def _row(
    history_index: HistoryIndex,
    partition: str,
    broker: int,
    index: int,
    columns: Sequence[tuple[int, int]],
    kinds: _Kinds,
) -> dict[str, Any]:
    """Return one replica's log as a row of the table. Each cell shows the first entry of its range of offsets."""
    logs = history_index.logs(partition).at(index)
    state = history_index.metadata.at(index).partitions.get(partition)
    log, committed = logs.of(broker), logs.committed
    leader = committed if state is None else logs.of(state.leader)
    mark = history_index.high_watermark(partition, broker, index)
    cells: list[dict[str, Any] | None] = []
    for low, high in columns:
        entry = log.at(low)
        if entry is None:
            # Only a replica that could be elected cleanly must have every committed record.
            is_required = state is not None and state.may_elect(broker) and low < committed.end
            cells.append({"state": "missing", "text": "missing"} if is_required else None)
            continue
        # The entry that belongs here is the committed one, or else the leader's. The log of an earlier topic with the
        # same name is not compared.
        right = (committed.at(low) or leader.at(low)) if log.topic_id == committed.topic_id else None
        if right is not None and (right.record, right.epoch) != (entry.record, entry.epoch):
            status = "diverging"
        elif mark is None:
            status = "unsure"
        else:
            status = "committed" if low < mark else "uncommitted"
        producer, marker = kinds.get((entry.record, entry.epoch), (None, None))
        is_named = high == low + 1 and not partition.startswith("__")  # a coordinator's records have no short names
        records = entry.record if is_named else count(high - low, "record")
        is_aborted = marker is None and producer is not None and _ending(kinds, log, low, producer) == "ABORT"
        cells.append({"state": status, "epoch": entry.epoch, "aborted": is_aborted, "text": marker or records})
    role = _role(history_index, partition, broker, index)
    below = None if mark is None else sum(high <= mark for _, high in columns)
    return {"name": history_index.names(broker), "role": role.words, "cells": cells, "high_watermark": below}


def _ending(kinds: _Kinds, log: Log, offset: int, producer: int) -> str | None:
    """Return the marker that ends the transaction of a record, if the log has it."""
    for entry in log.entries[offset : log.end]:
        kind = kinds.get((entry.record, entry.epoch))
        if kind is not None and kind.producer == producer and kind.marker is not None:
            return kind.marker
    return None


def _role(history_index: HistoryIndex, partition: str, broker: int, index: int) -> _Role:
    topic_id = history_index.logs(partition).at(index).of(broker).topic_id
    replica = history_index.replicas(partition).at(index).get(broker)
    if history_index.stopped(broker, index + 1):
        return _Role("down")
    if topic_id is None:
        return _Role("no replica")
    if history_index.deletion(topic_id, index + 1):
        return _Role("has the deleted topic")
    if replica is None or not replica.role:
        return _Role("not started")
    isr = f", ISR\N{NO-BREAK SPACE}{','.join(map(str, replica.isr))}" if replica.leads else ""
    return _Role(f"{replica.role}, epoch {replica.epoch}{isr}", replica.leads)
