"""Tables with a column for each moment: who owned what in a group, a transaction's state, and who led which epoch."""

from collections import Counter
from collections.abc import Callable, Sequence
from typing import Any

from fencepost.harness.analysis.causes.subject import Subject
from fencepost.harness.analysis.facts.groups import owned
from fencepost.harness.analysis.facts.past import Past, epoch_of
from fencepost.harness.analysis.sentences import without_topic_ids
from fencepost.harness.report.panels.moments import Moment, distinct, heading
from fencepost.histories.event import Event

#: A row's name -> (its text, "leads" | "wrong" | "")
Cells = dict[str, tuple[str, str]]
_MAX_COLUMNS, _MAX_ROWS = 5, 12
#: The row that follows those of a group's members.
_LAST_COMMIT = "last commit"


def table(title: str, moments: Sequence[Moment], state: Callable[[int], Cells]) -> dict[str, Any] | None:
    """Return {title, columns: [`heading`], rows: [[name, [[text, style], ...]]]}, or None if it is empty."""
    columns = [column for column in distinct(moments, state) if column[1]][-_MAX_COLUMNS:]
    names = list(dict.fromkeys(name for _, cells in reversed(columns) for name in cells))[:_MAX_ROWS]
    names.sort(key=lambda name: name == _LAST_COMMIT)
    return (
        {
            "kind": "table",
            "title": title,
            "columns": [heading(group) for group, _ in columns],
            "rows": [[name, [cells.get(name, ("", "")) for _, cells in columns]] for name in names],
        }
        if names
        else None
    )


def _listed(partitions: Sequence[str]) -> str:
    return without_topic_ids(", ".join(partitions)) or "nothing"


def group_panel(past: Past, group: str, moments: Sequence[Moment]) -> dict[str, Any] | None:
    """Return what the coordinator had assigned to each member, and what each consumer believed it owned."""

    def state(index: int) -> Cells:
        cells = _assigned(past, group, index + 1)
        for member, (belief, style) in _believed(past, group, index + 1).items():
            cells[member] = (cells[member][0] + "\n" if member in cells else "") + belief, style
        return {**cells, **_offsets(past, group, index + 1)}

    return table(f"Who owned what in the group {group}", moments, state)


def _assigned(past: Past, group: str, before: int) -> Cells:
    last = past.last(before, "group-assignment", "consumer-group-changed", key=group)
    if last is None:
        return {}
    if last.f == "group-assignment":
        epoch = f"generation {epoch_of(last, 'generation')}"
        members = {member: f"assigned {_listed(own)}" for member, own in last.value["assignment"].items()}
    else:
        epoch = f"group epoch {epoch_of(last, 'group_epoch')}"
        members = {
            member: f"epoch {one['epoch']}, assigned {_listed(one['assigned'])}"
            + (f", revoking {_listed(one['revoking'])}" if one["revoking"] else "")
            for member, one in last.value["members"].items()
        }
    join = past.last(before, "group-generation", key=group)
    if join is not None and join.index > last.index:
        members = {member: f"{text} in {epoch}" for member, text in members.items()}
        epoch = f"generation {epoch_of(join, 'generation')}, not yet assigned"
    for removal in past.earlier(before, "group-member-removed", key=group):
        if removal.index > last.index:
            members[removal.value["member"]] = f"removed ({removal.value['why']})"
    return {
        "coordinator": (f"{past.names(last.node or 0)}, {epoch}", "leads"),
        **{member: (text, "") for member, text in members.items()},
    }


def _believed(past: Past, group: str, before: int) -> Cells:
    """Return, by member, what the consumers that own something believe they own."""
    latest = {
        str(one.value["consumer"]): one for one in past.all("consumer-rebalanced", key=group) if one.index < before
    }
    held = {
        (latest[consumer].value["member"], past.names(latest[consumer].node or 0)): list(partitions)
        for consumer, partitions in owned(past, group, before).items()
        if partitions
    }
    claims = {
        one.value["partition"]: one.value["owner"]
        for one in past.all("partition-owned", key=group)
        if one.index < before
    }
    for partition, owner in claims.items():
        if owner is not None:
            held.setdefault((owner, "the consumer"), []).append(partition)
    owners = Counter(partition for partitions in held.values() for partition in partitions)
    return {
        member: (f"{client} owns {_listed(partitions)}", "wrong" * any(owners[one] > 1 for one in partitions))
        for (member, client), partitions in held.items()
    }


def _offsets(past: Past, group: str, before: int) -> Cells:
    commit = past.last(before, "offset-commit-accepted", "txn-offsets-accepted", key=group)
    if commit is None:
        return {}
    offsets = ", ".join(f"{partition} at {offset}" for partition, offset in commit.value["offsets"].items())
    generation = epoch_of(commit, "generation")
    sender = f" by {commit.value['member']} in generation {generation}" if commit.value.get("member") else ""
    is_stale = 0 <= generation < epoch_of(commit, "current_generation") or commit.value.get(
        "current_member_of_instance"
    ) not in (None, commit.value.get("member"))
    return {_LAST_COMMIT: (offsets + sender, "wrong" if is_stale else "")}


def transaction_panel(past: Past, transactional_id: str, moments: Sequence[Moment]) -> dict[str, Any] | None:
    """Return the state that the coordinator had last written for a transactional id."""

    def state(index: int) -> Cells:
        last = past.last(index + 1, "txn-state-written", key=transactional_id)
        return (
            {}
            if last is None
            else {
                "coordinator": _coordinator(past, last, index + 1),
                "state": (", ".join([last.value["state"], *last.value["partitions"]]), ""),
                "producer": (f"id {epoch_of(last, 'producer_id')}, epoch {epoch_of(last, 'producer_epoch')}", ""),
            }
        )

    return table(f"The transactions of {transactional_id}", moments, state)


def _coordinator(past: Past, written: Event, before: int) -> tuple[str, str]:
    """Return the newest coordinator of the partition that holds a transaction's state."""
    key = written.value["partition"]
    newest = max(
        [written, *past.earlier(before, "txn-coordinator-loaded", key=key)],
        key=lambda one: (epoch_of(one, "coordinator_epoch"), one.index),
    )
    words = f"{past.names(newest.node or 0)}, epoch {epoch_of(newest, 'coordinator_epoch')}"
    ends = (
        past.last(before, "txn-coordinator-unloaded", node=newest.node, key=key),
        past.last(before, "node-stopped", node=newest.node),
    )
    return (f"none (last: {words})", "") if any(end and end.index > newest.index for end in ends) else (words, "leads")


def controller_panel(past: Past, subject: Subject, moments: Sequence[Moment]) -> dict[str, Any] | None:
    """Return each node's role and epoch in its own view."""
    ensemble, brokers = past.header.get("zookeepers") or (), past.header.get("brokers") or ()
    is_about_ensemble = bool(subject.nodes) and subject.nodes <= set(ensemble) and not past.quorum
    nodes = (
        ensemble
        if is_about_ensemble
        else [*past.quorum, *(broker for broker in brokers if ensemble or broker in subject.nodes)]
    )
    return table(
        "Who believed in which epoch",
        moments,
        lambda index: {past.names(node): belief for node in nodes if (belief := _belief(past, node, index + 1))[0]},
    )


def _belief(past: Past, node: int, before: int) -> tuple[str, str]:
    process = past.last(before, "node-started", "node-stopped", "node-paused", "node-resumed", node=node)
    if process is not None and process.f == "node-stopped":
        return "down", ""
    start = past.last(before, "node-started", node=node)
    office, state, obeyed = (
        event if event is not None and (start is None or event.index > start.index) else None
        for event in (
            past.last(before, "controller-claimed", "controller-renounced", node=node),
            past.last(before, "raft-state", "zk-state", node=node),
            next(
                (
                    one
                    for one in past.earlier(before, "request-accepted", node=node)
                    if epoch_of(one, "controller_epoch") >= 0
                ),
                None,
            ),
        )
    )
    parts, style = ["paused"] if process is not None and process.f == "node-paused" else [], ""
    if state is not None:
        role, voted = state.value["state"], state.value.get("voted")
        epoch = max(epoch_of(state), epoch_of(state, "current_epoch"))
        parts.append(f"{role} in epoch {epoch}" + (f", voted for {voted}" if voted and role != "leader" else ""))
        style = "leads" if role in ("leader", "leading") else ""
    if office is not None and office.f == "controller-claimed":
        is_replaced = past.successor(node, before) is not None
        if state is None or state.value["state"] != "resigned":  # after resigning it can append nothing
            parts.append(
                ("active" if state else f"controller in epoch {epoch_of(office, 'controller_epoch')}")
                + ", but replaced" * is_replaced
            )
            style = "wrong" if is_replaced else "leads"
    elif obeyed is not None and state is None:
        parts.append(f"obeys {past.names(obeyed.value['from'])} in epoch {epoch_of(obeyed, 'controller_epoch')}")
        known = obeyed.value.get("local_controller_epoch", -1)
        if known > epoch_of(obeyed, "controller_epoch"):
            parts.append(f"knew epoch {known}")
        style = "wrong" if parts[-1].startswith("knew") or past.successor(obeyed.value["from"], obeyed.index) else ""
    mark = past.last(before, "raft-high-watermark", node=node)
    log = f"\nlog end {past.metadata_end(node, before)}" if state and past.all("raft-append", node=node) else ""
    return "; ".join(parts) + log + (f", high watermark {mark.value['high_watermark']}" if log and mark else ""), style
