"""Says what is unusual about an event of the metadata quorum or of a controller, for the explanation of a violation.

Example: a controller sends a request. The remark is "broker 2 was no longer the controller: broker 3 had taken over at
8.608 s, in epoch 3".
"""

from collections.abc import Iterator

from fencepost.harness.results.analysis.history_index import (
    CONTEXT,
    CONTRARY,
    UNUSUAL,
    HistoryIndex,
    Remark,
    RemarkKind,
    at,
)
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.text.durations import seconds

#: A write is normally committed well within this time.
_SOON_US = 100_000


def deposed(history_index: HistoryIndex, node: int, before: int) -> Iterator[Remark]:
    """Remark if a node that acts as the controller has a successor."""
    if claim := history_index.successor(node, before):
        takeover = f"{history_index.names(claim.node)} had taken over {at(claim)}, in epoch {claim.controller_epoch}"
        yield Remark(
            CONTRARY - 1,
            f"{history_index.names(node)} was no longer the controller: {takeover}",
            claim,
            RemarkKind.DEPOSED,
        )


def acts_as_controller(history_index: HistoryIndex, event: ev.Observation) -> Iterator[Remark]:
    return deposed(history_index, event.node, event.index)


def obeys_controller(history_index: HistoryIndex, event: ev.RequestAccepted) -> Iterator[Remark]:
    if event.controller_epoch is not None:
        yield from deposed(history_index, event.from_, event.index)


def control_request(history_index: HistoryIndex, event: ev.ControlRequest) -> Iterator[Remark]:
    if event.broker_epoch < 0:
        yield Remark(UNUSUAL, "the request had no broker epoch")


def raft_state(history_index: HistoryIndex, event: ev.RaftState) -> Iterator[Remark]:
    epoch, node = event.leader_epoch, event.node
    before, start = (
        history_index.last(event.index, ev.RaftState, node=node),
        history_index.node(node).at(event.index).start,
    )
    if before is not None and start is not None and before.index < start.index:
        if before.state == "leader" and before.leader_epoch == epoch and event.state != "resigned":
            words = f"it had just restarted; before that it was the leader of epoch {epoch}, and it did not resign"
            yield Remark(CONTRARY, words)
        elif epoch < before.leader_epoch:
            yield Remark(CONTRARY, f"before its restart it had been in epoch {before.leader_epoch}")
    if event.voted is not None and event.durable and tuple(event.durable) != (epoch, event.voted):
        words = f"its vote in epoch {epoch} was not synced: its disk still had epoch {event.durable[0]}"
        yield Remark(CONTRARY - 1, words)
    if event.state == "leader":
        committed = max(
            (mark.high_watermark for mark in history_index.earlier(event.index, ev.RaftHighWatermark)), default=0
        )
        if (end := history_index.metadata_end(node, event.index)) < committed:
            yield Remark(UNUSUAL + 1, f"its log ended at offset {end}, but a high watermark had reached {committed}")
    voters = history_index.voters(node, event.index)
    if event.state == "candidate" and len(voters) > 1 and before and before.state != "prospective":
        yield Remark(UNUSUAL, "it raised its epoch without asking for pre-votes")
    if before is not None and node not in voters and node in history_index.header.voters:
        yield Remark(UNUSUAL, f"by its own log it was no longer a voter: the voters were {voters}")


def raft_vote(history_index: HistoryIndex, event: ev.RaftVoteGranted) -> Iterator[Remark]:
    for vote in history_index.earlier(event.index, ev.RaftVoteGranted, node=event.node):
        if vote.leader_epoch == event.leader_epoch and vote.candidate != event.candidate:
            yield Remark(
                CONTRARY, f"it had voted for {history_index.names(vote.candidate)} in this epoch {at(vote)}", vote
            )
            return


def raft_high_watermark(history_index: HistoryIndex, event: ev.RaftHighWatermark) -> Iterator[Remark]:
    if event.state != "leader":
        return
    voters = history_index.voters(event.node, event.index)
    reached = [voter for voter in voters if history_index.metadata_end(voter, event.index) >= event.high_watermark]
    if 2 * len(reached) <= len(voters):
        itself = "" if event.node in voters else "; it was no longer a voter itself"
        yield Remark(CONTRARY, f"of the voters {voters}, only {reached} had that offset{itself}")
    election = history_index.last(event.index, ev.RaftState, node=event.node)
    start = history_index.metadata_end(event.node, election.index) if election is not None else -1
    if event.high_watermark <= start and history_index.last(event.index, ev.RaftAppend, node=event.node):
        yield Remark(CONTRARY, f"this committed no record of its own epoch, which began at offset {start}")


def raft_voters(history_index: HistoryIndex, event: ev.RaftVoters) -> Iterator[Remark]:
    before = history_index.last(event.index, ev.RaftVoters, node=event.node)
    mark = history_index.last(event.index, ev.RaftHighWatermark, node=event.node)
    if before is None or mark is None or not _leads(history_index, event):
        return
    yield Remark(UNUSUAL, f"it was the leader, and the voters had been {history_index.voters(event.node, event.index)}")
    if before.offset >= mark.high_watermark:
        yield Remark(CONTRARY, f"the previous change of the voters, {at(before)}, was not yet committed", before)
    if event.node not in history_index.voters(event.node, event.index + 1):
        yield Remark(UNUSUAL, f"it removed itself, and {_leads_until(history_index, event)}")


def _leads(history_index: HistoryIndex, event: ev.Observation) -> bool:
    state = history_index.node(event.node).at(event.index).quorum
    return state is not None and state.state == "leader"


def _leads_until(history_index: HistoryIndex, event: Event) -> str:
    end = history_index.following(event, ev.RaftState, ev.NodeStopped)
    return "stayed the Raft leader " + ("to the end of the run" if end is None else f"until {seconds(end.time_us)}")


def controller_claimed(history_index: HistoryIndex, event: ev.ControllerClaimed) -> Iterator[Remark]:
    state = history_index.last(event.index, ev.RaftState, node=event.node)
    if state is not None and state.voter:
        if state.state != "leader":
            yield Remark(CONTRARY, f"its Raft state was {state.state}, not leader")
        elif event.next_offset <= event.epoch_start_offset:
            replayed = f"it had replayed its log only below offset {event.next_offset}"
            yield Remark(CONTRARY, f"{replayed}, and its epoch began at offset {event.epoch_start_offset}")
    if before := history_index.last_of_process(event.index, ev.ControllerClaimed, node=event.node):
        yield Remark(CONTEXT + 1, f"the same process had been the controller in epoch {before.controller_epoch}")


def idle_driver(history_index: HistoryIndex, event: ev.ControllerClaimed) -> Iterator[Remark]:
    """Remark if a new KRaft controller of a migrating cluster never claims /controller in ZooKeeper (KIP-866)."""
    is_finalised = any(
        step.step == "finalise-controller" for step in history_index.earlier(event.index, ev.MigrationStep)
    )
    must_take_over = (
        history_index.header.mode == "migration" and not is_finalised and event.node in history_index.quorum
    )
    end = history_index.following(event, ev.MigrationClaimed, ev.ControllerRenounced, ev.NodeStopped)
    if must_take_over and end is None and history_index.end_us - event.time_us > 10 * _SOON_US:
        states = history_index.all(ev.MigrationState, node=event.node)
        state = f"; its last state was {states[-1].state}" if states else ""
        yield Remark(CONTRARY - 1, f"its migration driver never took over ZooKeeper after this{state}")


def controller_renounced(history_index: HistoryIndex, event: ev.ControllerRenounced) -> Iterator[Remark]:
    end = history_index.following(event, ev.RaftState)
    if _leads(history_index, event) and (end is None or end.time_us > event.time_us + 10_000):
        yield Remark(CONTRARY, f"it {_leads_until(history_index, event)}")


def uncommitted_write(history_index: HistoryIndex, event: ev.MetadataWrite) -> Iterator[Remark]:
    if event.node not in history_index.quorum:
        return
    later = (
        batch for batch in history_index.later(event.index, ev.MetadataApplied) if batch.node in history_index.quorum
    )
    of_epoch = (batch for batch in later if batch.leader_epoch == event.controller_epoch)
    commit = next((batch for batch in of_epoch if batch.end_offset >= event.end_offset), None)
    if history_index.waited_us(event, commit) > _SOON_US:
        until = "never committed" if commit is None else f"not committed until {seconds(commit.time_us)}"
        yield Remark(UNUSUAL, f"this write was {until}")


def migration_progress(history_index: HistoryIndex, event: ev.MigrationState | ev.MigrationStep) -> Iterator[Remark]:
    if isinstance(event, ev.MigrationState):
        if before := history_index.last(event.index, ev.MigrationState, node=event.node):
            yield Remark(CONTEXT, f"its previous state was {before.state}")
        if not event.state.startswith("KRAFT"):
            return
    written, applied = (
        history_index.last(event.index, ev.MigrationWritten),
        history_index.earlier(event.index, ev.MetadataApplied),
    )
    committed = (
        max((batch.end_offset for batch in applied if batch.node in history_index.quorum and batch.records), default=0)
        - 1
    )
    if written is not None and written.offset < committed:
        words = f"ZooKeeper had the metadata only up to offset {written.offset}"
        yield Remark(UNUSUAL + 1, f"{words}, and the quorum had committed up to {committed}")


def snapshot(history_index: HistoryIndex, event: ev.RaftSnapshotCreated) -> Iterator[Remark]:
    applied = history_index.last(event.index, ev.MetadataApplied, node=event.node)
    if applied is not None and applied.digest == event.digest and applied.end_offset > event.end_offset:
        yield Remark(CONTRARY, f"the snapshot has its state up to offset {applied.end_offset}")


def broker_list(history_index: HistoryIndex, event: ev.BrokerList) -> Iterator[Remark]:
    before = history_index.last(event.index, ev.BrokerList, node=event.node)
    known = dict(before.brokers) if before and before.controller_epoch == event.controller_epoch else {}
    for broker, epoch in event.brokers:
        if known.get(broker, epoch) != epoch:
            weight, did = (CONTEXT, "treated") if broker in event.bounced else (CONTRARY, "did not treat")
            yield Remark(
                weight,
                f"{history_index.names(broker)} had a new broker epoch, and the controller {did} it as restarted",
            )


def broker_registered(history_index: HistoryIndex, event: ev.BrokerRegistered) -> Iterator[Remark]:
    if event.owner != event.session:
        yield Remark(CONTRARY, "its znode belonged to another ZooKeeper session than its own")
    claim = history_index.last(event.index, ev.ControllerClaimed, ev.MigrationClaimed)
    is_read = any(
        -_SOON_US <= listing.time_us - event.time_us < 9 * _SOON_US for listing in history_index.all(ev.BrokerList)
    )
    if claim is not None and claim.node not in history_index.quorum and not is_read:
        words = f"the controller, {history_index.names(claim.node)}, did not read the list of brokers"
        yield Remark(CONTRARY - 1, f"{words} in the next {9 * _SOON_US // 1000} ms")


def broker_registration(history_index: HistoryIndex, event: ev.BrokerRegistration) -> Iterator[Remark]:
    if event.error is None and event.incarnation_id == event.previous_incarnation_id:
        weight = CONTEXT if event.previous_broker_epoch == event.broker_epoch else CONTRARY
        yield Remark(weight, f"the same process was already registered with broker epoch {event.previous_broker_epoch}")


def promise(history_index: HistoryIndex, event: ev.Promise) -> Iterator[Remark]:
    """Remark if a node has promised something to others, such as an epoch, that was not yet on its disk."""
    if event.what == "producer id block":
        yield from acts_as_controller(history_index, event)
    durable = None if event.what.startswith("producer id") else event.durable  # Those are not on the node's disk.
    if durable not in (None, event.promised) and not (isinstance(durable, int) and durable > event.promised):
        yield Remark(CONTRARY, f"it had not synced that: its disk had only {durable}")
