"""Tables with a column for each moment: who owned what in a group, a transaction's state, and who led which epoch.

They are part of the HTML report. A moment is a position in the history: that of the violation, or of a step that led
to it. `history_index` gives the state there. A table sets what each node believed beside what held, and marks wrong
beliefs.

`history_index.last(before, Type, key=...)` is the latest such event with an index below `before`, and
`history_index.earlier` yields all of them, the latest first. `history_index.successor(node, before)` is set if another
controller has taken over from that node.
"""

from collections import Counter
from collections.abc import Callable, Sequence
from itertools import groupby
from typing import Any, NamedTuple

from fencepost.harness.results.analysis.causes.scope import Scope
from fencepost.harness.results.analysis.history_index import HistoryIndex
from fencepost.harness.results.analysis.sentences import without_topic_ids
from fencepost.histories import vocabulary as ev

#: A text and its style: "leads", "wrong" or "".
type Cell = tuple[str, str]
#: By the name of the row.
type Cells = dict[str, Cell]
_MAX_COLUMNS, _MAX_ROWS = 5, 12
#: The row that follows those of a group's members.
_LAST_COMMIT = "last commit"


class PanelMoment(NamedTuple):
    """A point of the history whose state the report shows: a step of the explanation, or the violation.

    mark: its number, or "!".
    index: that of the last event up to it.
    """

    mark: str
    time_us: int
    index: int  # type: ignore[assignment]  # shadows tuple.index, as in `Event`


def heading(group: Sequence[PanelMoment]) -> dict[str, Any]:
    """Return the heading of a column, {marks, time_us, until_us}, for consecutive steps with the same state."""
    return {"marks": [moment.mark for moment in group], "time_us": group[0].time_us, "until_us": group[-1].time_us}


def distinct[T](moments: Sequence[PanelMoment], state: Callable[[int], T]) -> list[tuple[list[PanelMoment], T]]:
    """Return the state after each moment. Consecutive moments with the same state share it."""
    return [(list(group), shared) for shared, group in groupby(moments, lambda moment: state(moment.index))]


def table(title: str, moments: Sequence[PanelMoment], state: Callable[[int], Cells]) -> dict[str, Any] | None:
    """Return a table of states by step, {title, columns, rows: [[name, [[text, style], ...]]]}; None if empty."""
    filled = [(group, cells) for group, cells in distinct(moments, state) if cells]
    columns = filled[-_MAX_COLUMNS:]
    latest_first = dict.fromkeys(name for _, cells in reversed(columns) for name in cells)
    names = list(latest_first)[:_MAX_ROWS]
    names.sort(key=lambda name: name == _LAST_COMMIT)
    rows = [[name, [cells.get(name, ("", "")) for _, cells in columns]] for name in names]
    headings = [heading(group) for group, _ in columns]
    return {"kind": "table", "title": title, "columns": headings, "rows": rows} if rows else None


def _listed(partitions: Sequence[str]) -> str:
    return without_topic_ids(", ".join(partitions)) or "nothing"


def group_panel(history_index: HistoryIndex, group: str, moments: Sequence[PanelMoment]) -> dict[str, Any] | None:
    """Return what the coordinator had assigned to each member, and what each consumer believed it owned."""

    def state(index: int) -> Cells:
        cells = _assigned(history_index, group, index + 1)
        for member, (belief, style) in _believed(history_index, group, index + 1).items():
            cells[member] = (cells[member][0] + "\n" if member in cells else "") + belief, style
        return {**cells, **_offsets(history_index, group, index + 1)}

    return table(f"Who owned what in the group {group}", moments, state)


def _assigned(history_index: HistoryIndex, group: str, before: int) -> Cells:
    """Return the coordinator's view: its last assignment in either group protocol, and what has changed since."""
    last = history_index.last(before, ev.GroupAssignment, ev.ConsumerGroupChanged, key=group)
    if isinstance(last, ev.GroupAssignment):
        epoch = f"generation {last.generation}"
        members = {member: f"assigned {_listed(own)}" for member, own in last.assignment.items()}
    elif isinstance(last, ev.ConsumerGroupChanged):
        epoch = f"group epoch {last.group_epoch}"
        members = {
            member: f"epoch {assignment['epoch']}, assigned {_listed(assignment['assigned'])}"
            + (f", revoking {_listed(assignment['revoking'])}" if assignment["revoking"] else "")
            for member, assignment in last.members.items()
        }
    else:
        return {}
    join = history_index.last(before, ev.GroupGeneration, key=group)
    if join is not None and join.index > last.index:
        members = {member: f"{text} in {epoch}" for member, text in members.items()}
        epoch = f"generation {join.generation}, not yet assigned"
    for removal in history_index.earlier(before, ev.GroupMemberRemoved, key=group):
        if removal.index > last.index:
            members[removal.member] = f"removed ({removal.why})"
    coordinator = _coordinator(history_index, max(last, join or last), epoch, before)
    return {"coordinator": coordinator, **{member: (text, "") for member, text in members.items()}}


def _coordinator(
    history_index: HistoryIndex, last: ev.Observation, epoch: str, before: int, has_resigned: bool = False
) -> Cell:
    """Return the table's cell for the coordinator, which is the node that recorded the event `last`.

    If that node has since stopped or resigned, the cell says "none (last: ...)".
    """
    words, stop = f"{history_index.names(last.node)}, {epoch}", history_index.node(last.node).at(before - 1).stop
    return (f"none (last: {words})", "") if has_resigned or (stop and stop.index > last.index) else (words, "leads")


def _believed(history_index: HistoryIndex, group: str, before: int) -> Cells:
    """Return, by member, what the consumers that own something believe they own."""
    consumers = [
        consumer
        for consumer in history_index.consumers.at(before - 1).values()
        if consumer.group == group and consumer.owned
    ]
    held = {(consumer.member, history_index.names(consumer.node)): list(consumer.owned) for consumer in consumers}
    # Consumers before Kafka 0.9 claim their partitions in ZooKeeper.
    claims = {
        owned.partition: owned.owner
        for owned in history_index.all(ev.PartitionOwned, key=group)
        if owned.index < before
    }
    for partition, owner in claims.items():
        if owner is not None:
            held.setdefault((owner, "the consumer"), []).append(partition)
    owners = Counter(partition for partitions in held.values() for partition in partitions)
    return {
        member: (
            f"{client} owns {_listed(partitions)}",
            "wrong" if any(owners[partition] > 1 for partition in partitions) else "",
        )
        for (member, client), partitions in held.items()
    }


def _offsets(history_index: HistoryIndex, group: str, before: int) -> Cells:
    """Return the last accepted commit. It is wrong if it came from a replaced static member or an old generation."""
    commit = history_index.last(before, ev.OffsetCommitAccepted, ev.TxnOffsetsAccepted, key=group)
    if commit is None:
        return {}
    offsets = ", ".join(f"{partition} at {offset}" for partition, offset in commit.offsets.items())
    sender = f" by {commit.member} in generation {commit.generation}" if commit.member else ""
    is_replaced = commit.current_member_of_instance not in (None, commit.member)
    is_stale = is_replaced or 0 <= commit.generation < (commit.current_generation or 0)
    return {_LAST_COMMIT: (offsets + sender, "wrong" if is_stale else "")}


def transaction_panel(
    history_index: HistoryIndex, transactional_id: str, moments: Sequence[PanelMoment]
) -> dict[str, Any] | None:
    """Return the state that the coordinator had last written for a transactional id."""

    def state(index: int) -> Cells:
        last = history_index.last(index + 1, ev.TxnStateWritten, key=transactional_id)
        if last is None:
            return {}
        loads = history_index.earlier(index + 1, ev.TxnCoordinatorLoaded, key=last.partition)
        newest = max([last, *loads], key=lambda event: (event.coordinator_epoch, event.index))
        unload = history_index.following(newest, ev.TxnCoordinatorUnloaded, key=last.partition)
        has_resigned = unload is not None and unload.index <= index
        return {
            "coordinator": _coordinator(
                history_index, newest, f"epoch {newest.coordinator_epoch}", index + 1, has_resigned
            ),
            "state": (", ".join([last.state, *last.partitions]), ""),
            "producer": (f"id {last.producer_id}, epoch {last.producer_epoch}", ""),
        }

    return table(f"The transactions of {transactional_id}", moments, state)


def controller_panel(
    history_index: HistoryIndex, scope: Scope, moments: Sequence[PanelMoment]
) -> dict[str, Any] | None:
    """Return each node's role and epoch in its own view."""
    ensemble, brokers = history_index.header.zookeepers, history_index.header.brokers
    is_about_ensemble = bool(scope.nodes) and scope.nodes <= set(ensemble) and not history_index.quorum
    # With ZooKeeper any broker may be the controller. With KRaft only the brokers of the violation are shown.
    others = [*history_index.quorum, *(broker for broker in brokers if ensemble or broker in scope.nodes)]

    def state(index: int) -> Cells:
        cells = {
            history_index.names(node): _belief(history_index, node, index + 1)
            for node in (ensemble if is_about_ensemble else others)
        }
        return {name: cell for name, cell in cells.items() if cell[0]}

    return table("Who believed in which epoch", moments, state)


def _belief(history_index: HistoryIndex, node: int, before: int) -> Cell:
    """Describe a node's role as it sees it: in the quorum or the ensemble, as the controller, or as a broker."""
    state = history_index.node(node).at(before - 1)
    if state.is_down:
        return "down", ""
    quorum = state.quorum
    parts = ["paused"] if state.is_paused else []
    style = ""
    if quorum is not None:
        parts.append(f"{quorum.state} in epoch {state.quorum_epoch}")
        if quorum.state in ("leader", "leading"):
            style = "leads"
        elif isinstance(quorum, ev.RaftState) and quorum.voted:
            parts[-1] += f", voted for {quorum.voted}"
    has_resigned = quorum is not None and quorum.state == "resigned"  # then it can append nothing
    if state.claim is not None and not has_resigned:  # it acts as the controller
        role = "active" if quorum else f"controller in epoch {state.claim.controller_epoch}"
        role, style = (f"{role}, but replaced", "wrong") if history_index.successor(node, before) else (role, "leads")
        parts.append(role)
    if quorum is None and node in history_index.header.brokers:
        words, of_obedience = _obedience(history_index, node, before) or ("", "")
        # A controller is a broker too, and may obey another one.
        if state.claim is None or of_obedience == "wrong":
            known = "no controller" if state.controller_epoch is None else f"controller epoch {state.controller_epoch}"
            parts.append(words or f"knows {known}")
            style = of_obedience
    log = _metadata_log(history_index, node, before) if quorum else ""
    return "; ".join(parts) + log, style


def _obedience(history_index: HistoryIndex, broker: int, before: int) -> Cell | None:
    """Name the controller whose request a ZooKeeper-mode broker has last accepted since it started."""
    accepted = history_index.earlier(before, ev.RequestAccepted, node=broker)
    obeyed = next((request for request in accepted if request.controller_epoch is not None), None)
    start = history_index.node(broker).at(before - 1).start
    if obeyed is None or (start is not None and obeyed.index <= start.index):
        return None
    words = f"obeys {history_index.names(obeyed.from_)} in epoch {obeyed.controller_epoch}"
    if (obeyed.local_controller_epoch or 0) > (obeyed.controller_epoch or 0):
        return f"{words}; knew epoch {obeyed.local_controller_epoch}", "wrong"
    return words, "wrong" if history_index.successor(obeyed.from_, obeyed.index) else ""


def _metadata_log(history_index: HistoryIndex, node: int, before: int) -> str:
    """Return a further line about a node's metadata log, if it has one."""
    if not history_index.all(ev.RaftAppend, node=node):
        return ""
    line = f"\nlog end {history_index.metadata_end(node, before)}"
    mark = history_index.last(before, ev.RaftHighWatermark, node=node)
    return line if mark is None else f"{line}, high watermark {mark.high_watermark}"
