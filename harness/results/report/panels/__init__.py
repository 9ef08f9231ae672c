"""Chooses the panels that the HTML report shows for a violation: tables of how the thing that broke has changed.

Example: an acknowledged record is lost. The report lists the steps that led there: 1. the ISR shrinks, 2. the leader
loses power, 3. another broker leads. The panel shows the logs of all replicas after these steps, and at the violation.
Other panels show a group's members, a transaction, or who believed in which controller.

- `history_index` is the run's history with indexes. It gives the state after any event.
- `scope` has the partitions, groups and transactional ids (all are `keys`) that the violation is about. Those in
  `further` are only involved. The violation lies before the event number `end`.
- An `ExplanationStep` has its `position` in the history and its `events`. Its kind is "contrary" if a node acted
  against the cluster's true state.
- A `PanelMoment` is a step's label with the event after which its state is shown.
"""

from bisect import bisect_right
from collections.abc import Sequence
from typing import Any

from fencepost.harness.results.analysis.causes.scope import Scope
from fencepost.harness.results.analysis.facts.remarks import remarks_on
from fencepost.harness.results.analysis.history_index import HistoryIndex, RemarkKind
from fencepost.harness.results.report.panels.logs import log_panel, tiers_panel
from fencepost.harness.results.report.panels.tables import PanelMoment, controller_panel, group_panel, transaction_panel
from fencepost.harness.results.violations.explanation import ExplanationStep
from fencepost.histories import vocabulary as ev

#: The maximum number of partitions whose logs are shown.
_MAX_LOGS = 2
#: A healthy quorum commits a write within this time.
_COMMIT_US = 20_000


def panels(history_index: HistoryIndex, scope: Scope, steps: Sequence[ExplanationStep]) -> list[dict[str, Any]]:
    """Return the report's tables of logs, groups, transactions or controllers for a violation, the main one first."""
    moments = _moments(history_index, scope, steps)
    groups_and_ids = [key for key in scope.keys if key not in scope.partitions]
    # A key does not say which of the two it is. The panel that does not apply is None.
    candidates = [
        panel(history_index, key, moments) for key in groups_and_ids for panel in (group_panel, transaction_panel)
    ]
    for partition in shown_partitions(history_index, scope)[:_MAX_LOGS]:
        candidates += [
            tiers_panel(history_index, partition, moments),
            log_panel(history_index, partition, moments, steps),
        ]
    is_deposed = any(_shows_deposed_controller(history_index, step) for step in steps)
    # The controllers are shown if a deposed one has acted, or if the violation is about nothing else.
    if is_deposed or not (any(candidates) or scope.has_coordinator or scope.partitions):
        candidates.append(controller_panel(history_index, scope, moments))
    return [panel for panel in candidates if panel is not None]


def _shows_deposed_controller(history_index: HistoryIndex, step: ExplanationStep) -> bool:
    """Whether a controller acted in this step, or sent its message, after another had taken over.

    A stored step has its remarks only as text, without their kinds. So they are computed again from the history.
    """
    if step.kind != "contrary":
        return False
    events = [event for event in history_index.events if event.index in step.events]
    if any(remark.kind is RemarkKind.DEPOSED for event in events for remark in remarks_on(history_index, event, ())):
        return True
    if step.message is None:
        return False
    sender, sent_us, _, _ = step.message
    before = next((event.index for event in history_index.events if event.time_us > sent_us), step.position)
    return history_index.successor(sender, before) is not None


def shown_partitions(history_index: HistoryIndex, scope: Scope) -> list[str]:
    """Return the partitions to show. One that a group or a transaction merely uses is left out if nothing hit it."""
    return [
        partition
        for partition in scope.partitions
        if not (scope.has_coordinator and partition in scope.further)
        or _may_matter(history_index, partition, scope.end)
    ]


def _may_matter(history_index: HistoryIndex, partition: str, end: int) -> bool:
    """Whether a partition's logs are worth showing, because it has had several leaders before the event `end`.

    In an internal topic, a new leader is a new coordinator, which the table of the group or transaction already shows.
    So such a partition counts only if a new leader also lacked committed records.
    """
    starts = list(history_index.earlier(end, ev.LeaderStart, key=partition))
    if len({start.node for start in starts}) < 2:
        return False
    return not partition.startswith("__") or any(
        mark.high_watermark > start.end_offset
        for start in starts
        for mark in history_index.earlier(start.index, ev.HighWatermark, key=partition)
    )


def _moments(history_index: HistoryIndex, scope: Scope, steps: Sequence[ExplanationStep]) -> list[PanelMoment]:
    """Return the points of the history whose state the tables show: after each step, and at the violation.

    Two kinds of step are shown a little later, so that their effect is visible: a fault after all events of the same
    instant, and a metadata write after its commit, if that follows promptly.
    """
    moments: list[PanelMoment] = []
    for number, step in enumerate(steps, 1):
        index = step.position
        if step.kind == "fault":
            index = history_index.events[
                bisect_right(history_index.events, step.time_us, key=lambda event: event.time_us) - 1
            ].index
        next_position = steps[number].position if number < len(steps) else scope.end
        for write in (write for write in history_index.all(ev.MetadataWrite) if write.index in step.events):
            later = history_index.later(write.index, ev.MetadataApplied)
            commit = next((applied for applied in later if applied.end_offset == write.end_offset), None)
            if commit is not None and commit.index < next_position and commit.time_us - write.time_us <= _COMMIT_US:
                index = max(index, commit.index)
        moments.append(PanelMoment(str(number), step.time_us, max([index, *(moment.index for moment in moments)])))
    # The violation itself has the label "!".
    shown = [event.index for event in scope.evidence if event.time_us == scope.time_us] or [scope.end - 1]
    return [*moments, PanelMoment("!", scope.time_us, max([*shown, *(moment.index for moment in moments)]))]
