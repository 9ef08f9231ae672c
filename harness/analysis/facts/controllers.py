"""Remarks about the events of the metadata quorum and of controllers."""

from collections.abc import Iterator

from fencepost.harness.analysis.facts.past import CONTEXT, CONTRARY, UNUSUAL, Past, Remark, at, epoch_of
from fencepost.histories.durations import seconds
from fencepost.histories.event import Event

#: A write is normally committed well within this time.
_SOON_US = 100_000


def deposed(past: Past, node: int, before: int, weight: int = CONTRARY - 1) -> Iterator[Remark]:
    """Remark if a node that acts as the controller has a successor."""
    claim = past.successor(node, before)
    if claim is not None:
        yield Remark(
            weight,
            f"{past.names(node)} was no longer the controller: {past.names(claim.node or 0)} had "
            f"taken over {at(claim)}, in epoch {epoch_of(claim, 'controller_epoch')}",
            claim,
        )


def acts_as_controller(past: Past, event: Event) -> Iterator[Remark]:
    return deposed(past, event.node or 0, event.index)


def obeys_controller(past: Past, event: Event) -> Iterator[Remark]:
    if "controller_epoch" in (event.epochs or {}):
        yield from deposed(past, event.value["from"], event.index)


def control_request(past: Past, event: Event) -> Iterator[Remark]:
    if epoch_of(event, "broker_epoch") < 0:
        yield Remark(UNUSUAL, "the request had no broker epoch")


def raft_state(past: Past, event: Event) -> Iterator[Remark]:
    value, epoch, node = event.value, epoch_of(event), event.node or 0
    before = past.last(event.index, "raft-state", node=node)
    start = past.last(event.index, "node-started", node=node)
    if before is not None and start is not None and before.index < start.index:
        if before.value["state"] == "leader" and epoch_of(before) == epoch and value["state"] != "resigned":
            yield Remark(
                CONTRARY,
                f"it had just restarted; before that it was the leader of epoch {epoch}, and it did not resign",
            )
        elif epoch < epoch_of(before):
            yield Remark(CONTRARY, f"before its restart it had been in epoch {epoch_of(before)}")
    durable_epoch, durable_vote = value.get("durable") or (epoch, value.get("voted"))
    if value.get("voted") is not None and (durable_epoch, durable_vote) != (epoch, value["voted"]):
        yield Remark(
            CONTRARY - 1, f"its vote in epoch {epoch} was not synced: its disk still had epoch {durable_epoch}"
        )
    if value["state"] == "leader":
        marks = past.earlier(event.index, "raft-high-watermark")
        committed, end = (
            max((mark.value["high_watermark"] for mark in marks), default=0),
            past.metadata_end(node, event.index),
        )
        if end < committed:
            yield Remark(UNUSUAL + 1, f"its log ended at offset {end}, but a high watermark had reached {committed}")
    voters = past.voters(node, event.index)
    if value["state"] == "candidate" and len(voters) > 1 and before and before.value["state"] != "prospective":
        yield Remark(UNUSUAL, "it raised its epoch without asking for pre-votes")
    if before is not None and node not in voters and node in (past.header.get("voters") or ()):
        yield Remark(UNUSUAL, f"by its own log it was no longer a voter: the voters were {voters}")


def raft_vote(past: Past, event: Event) -> Iterator[Remark]:
    for vote in past.earlier(event.index, "raft-vote-granted", node=event.node):
        if epoch_of(vote) == epoch_of(event) and vote.value["candidate"] != event.value["candidate"]:
            yield Remark(
                CONTRARY, f"it had voted for {past.names(vote.value['candidate'])} in this epoch {at(vote)}", vote
            )
            return


def raft_high_watermark(past: Past, event: Event) -> Iterator[Remark]:
    if event.value["state"] != "leader":
        return
    offset, voters = event.value["high_watermark"], past.voters(event.node, event.index)
    reached = [voter for voter in voters if past.metadata_end(voter, event.index) >= offset]
    if 2 * len(reached) <= len(voters):
        itself = "" if event.node in voters else "; it was no longer a voter itself"
        yield Remark(CONTRARY, f"of the voters {voters}, only {reached} had that offset{itself}")
    election = past.last(event.index, "raft-state", node=event.node)
    start = past.metadata_end(event.node or 0, election.index) if election is not None else -1
    if offset <= start and past.last(event.index, "raft-append", node=event.node):
        yield Remark(CONTRARY, f"this committed no record of its own epoch, which began at offset {start}")


def raft_voters(past: Past, event: Event) -> Iterator[Remark]:
    before, state = (past.last(event.index, name, node=event.node) for name in ("raft-voters", "raft-state"))
    mark, start = (past.last(event.index, name, node=event.node) for name in ("raft-high-watermark", "node-started"))
    if (
        before is None
        or state is None
        or mark is None
        or state.value["state"] != "leader"
        or (start is not None and start.index > state.index)
    ):
        return
    yield Remark(UNUSUAL, f"it was the leader, and the voters had been {past.voters(event.node, event.index)}")
    if before.value["offset"] >= mark.value["high_watermark"]:
        yield Remark(CONTRARY, f"the previous change of the voters, {at(before)}, was not yet committed", before)
    if event.node not in past.voters(event.node, event.index + 1):
        yield Remark(UNUSUAL, f"it removed itself, and {_leads_until(past, event)}")


def _leads_until(past: Past, event: Event) -> str:
    end = past.following(event, "raft-state", "node-stopped")
    return "stayed the Raft leader " + ("to the end of the run" if end is None else f"until {seconds(end.time_us)}")


def controller_claimed(past: Past, event: Event) -> Iterator[Remark]:
    state, value = past.last(event.index, "raft-state", node=event.node), event.value
    if state is None or not state.value.get("voter", True):
        return
    if state.value["state"] != "leader":
        yield Remark(CONTRARY, f"its Raft state was {state.value['state']}, not leader")
    elif value["next_offset"] <= value["epoch_start_offset"]:
        yield Remark(
            CONTRARY,
            f"it had replayed its log only below offset {value['next_offset']}, and its epoch "
            f"began at offset {value['epoch_start_offset']}",
        )


def idle_driver(past: Past, event: Event) -> Iterator[Remark]:
    is_migrating = past.header.get("mode") == "migration" and not any(
        step.value["step"] == "finalise-controller" for step in past.earlier(event.index, "migration-step")
    )
    if (
        is_migrating
        and event.node in past.quorum
        and past.events[-1].time_us - event.time_us > 10 * _SOON_US
        and not (past.following(event, "migration-claimed", "controller-renounced", "node-stopped"))
    ):
        states = past.all("migration-state", node=event.node)
        state = f"; its last state was {states[-1].value['state']}" if states else ""
        yield Remark(CONTRARY - 1, f"its migration driver never took over ZooKeeper after this{state}")


def controller_renounced(past: Past, event: Event) -> Iterator[Remark]:
    state, end = past.last(event.index, "raft-state", node=event.node), past.following(event, "raft-state")
    if state is not None and state.value["state"] == "leader" and (end is None or end.time_us > event.time_us + 10_000):
        yield Remark(CONTRARY, f"it {_leads_until(past, event)}")


def uncommitted_write(past: Past, event: Event) -> Iterator[Remark]:
    if event.node not in past.quorum:
        return
    epoch, end = epoch_of(event, "controller_epoch"), event.value["end_offset"]
    applied = next(
        (
            one
            for one in past.all("metadata-applied")
            if one.index > event.index
            and one.node in past.quorum
            and epoch_of(one) == epoch
            and one.value["end_offset"] >= end
        ),
        None,
    )
    if applied is None and past.events[-1].time_us - event.time_us > _SOON_US:
        yield Remark(UNUSUAL, "this write was never committed")
    elif applied is not None and applied.time_us - event.time_us > _SOON_US:
        yield Remark(UNUSUAL, f"this write was not committed until {seconds(applied.time_us)}")


def migration_progress(past: Past, event: Event) -> Iterator[Remark]:
    before = past.last(event.index, "migration-state", node=event.node)
    if event.f == "migration-state" and before is not None:
        yield Remark(CONTEXT, f"its previous state was {before.value['state']}")
    written = past.last(event.index, "migration-written")
    committed = max(
        (
            one.value["end_offset"]
            for one in past.earlier(event.index, "metadata-applied")
            if one.node in past.quorum and one.value.get("records")
        ),
        default=0,
    )
    is_behind = written is not None and written.value["offset"] < committed - 1
    if written and is_behind and (event.value.get("step") or event.value.get("state", "").startswith("KRAFT")):
        yield Remark(
            UNUSUAL + 1,
            f"ZooKeeper had the metadata only up to offset {written.value['offset']}, and the "
            f"quorum had committed up to {committed - 1}",
        )


def snapshot(past: Past, event: Event) -> Iterator[Remark]:
    applied = past.last(event.index, "metadata-applied", node=event.node)
    if (
        applied is not None
        and applied.value["digest"] == event.value["digest"]
        and (applied.value["end_offset"] > event.value["end_offset"])
    ):
        yield Remark(CONTRARY, f"the snapshot has its state up to offset {applied.value['end_offset']}")


def broker_list(past: Past, event: Event) -> Iterator[Remark]:
    before = past.last(event.index, "broker-list", node=event.node)
    known = dict(before.value["brokers"]) if before and before.epochs == event.epochs else {}
    for broker, epoch in event.value["brokers"]:
        if known.get(broker, epoch) != epoch:
            is_seen = broker in event.value["bounced"]
            yield Remark(
                CONTEXT if is_seen else CONTRARY,
                f"{past.names(broker)} had a new broker epoch, and the "
                f"controller {'treated' if is_seen else 'did not treat'} it as restarted",
            )


def broker_registered(past: Past, event: Event) -> Iterator[Remark]:
    if event.value["owner"] != event.value["session"]:
        yield Remark(CONTRARY, "its znode belonged to another ZooKeeper session than its own")
    claim = past.last(event.index, "controller-claimed", "migration-claimed")
    if (
        claim is not None
        and claim.node not in past.quorum
        and not any(0 <= one.time_us - event.time_us + _SOON_US < 10 * _SOON_US for one in past.all("broker-list"))
    ):
        yield Remark(
            CONTRARY - 1,
            f"the controller, {past.names(claim.node or 0)}, did not read the list of brokers "
            f"in the next {9 * _SOON_US // 1000} ms",
        )


def elected_again(past: Past, event: Event) -> Iterator[Remark]:
    before = past.last(event.index, "controller-claimed", "node-started", node=event.node)
    if before is not None and before.f == "controller-claimed":
        yield Remark(
            CONTEXT + 1, f"the same process had been the controller in epoch {epoch_of(before, 'controller_epoch')}"
        )


def broker_registration(past: Past, event: Event) -> Iterator[Remark]:
    value = event.value
    if event.error is None and value["incarnation_id"] == value.get("previous_incarnation_id"):
        previous = epoch_of(event, "previous_broker_epoch")
        yield Remark(
            CONTEXT if previous == epoch_of(event, "broker_epoch") else CONTRARY,
            f"the same process was already registered with broker epoch {previous}",
        )


def promise(past: Past, event: Event) -> Iterator[Remark]:
    promised, durable = event.value["promised"], event.value.get("durable")
    if durable is not None and durable != promised and not (isinstance(durable, int) and durable > promised):
        yield Remark(CONTRARY, f"it had not synced that: its disk had only {durable}")
    if "block" in event.value["what"]:
        yield from acts_as_controller(past, event)
