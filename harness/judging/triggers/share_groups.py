"""Finds the triggers of the flaws of share groups that whole Kafka shows."""

from collections.abc import Iterator, Sequence
from itertools import groupby, pairwise
from operator import attrgetter

from fencepost.checkers.core.observations import NEVER
from fencepost.checkers.policy.exemptions import WHOLE_CLUSTER
from fencepost.checkers.suite.damage import DamageKind
from fencepost.harness.judging.triggers.history import (
    HANDLING_US,
    History,
    Sign,
    finds,
    only,
    time_of,
)
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import INFO, INVOKE, OK
from fencepost.histories.fault_traits import Trait, has_trait
from fencepost.histories.group_partitions import INITIAL_SHARE_STATE, SHARE_TOPIC, escaped, share_partition_key
from fencepost.histories.partition_names import index_of, key_of, topic_id_of, topic_of

_LIMIT = "log.retention.bytes"
#: With so many responses in a row for other partitions, the order of a share session has stopped rotating.
_STARVING_FETCHES = 20


@finds("SHARE-STATE-RETENTION")
def _states_beyond_retention(history: History) -> Iterator[Sign]:
    for start in (raised for raised in history.all(ev.LogStart) if topic_of(raised.key) == SHARE_TOPIC):
        limits = (_limit_of(history, start.node, start.time_us - lag_us) for lag_us in (0, HANDLING_US))
        # Retention by size leaves at least its limit. Otherwise the coordinator has pruned its log.
        if any(limit.isdecimal() and int(limit) <= start.file_bytes for limit in limits):
            for group, key in dict.fromkeys(_with_state_in(history, start.key)):
                yield Sign(start, "SHARE-STATE-RETENTION", key)
                yield Sign(start, "SHARE-STATE-RETENTION", group, DamageKind.STORED_STATE, rules=())


def _with_state_in(history: History, state_log: str) -> Iterator[tuple[str, str]]:
    """Yield each share group and partition whose state is in this log.

    They are taken from the subscriptions, because a group that loses its state early never fetches the partition.
    """
    subscriptions = {(poll.key, topic) for poll in history.all(ev.SharePoll) for topic in poll.topics}
    for group, topic in sorted(subscriptions):
        for name in (update for update in history.metadata.updates if topic_of(update) == topic):
            owner = share_partition_key(group, topic_id_of(name), index_of(key_of(name)))
            if history.metadata.view.home(SHARE_TOPIC, owner) == state_log:
                yield group, key_of(name)


def _limit_of(history: History, broker: int, time_us: int) -> str:
    """Return a broker's log.retention.bytes by the metadata that was committed at a time."""
    values = {
        record.fields["resource_name"]: record.fields["value"]
        for record in history.records("ConfigRecord")
        if record.event.time_us <= time_us
        and (record.fields["resource_type"], record.fields["name"]) == ("broker", _LIMIT)
    }
    return str(values.get(str(broker)) or values.get("") or history.header.properties.get(_LIMIT))


@finds("KAFKA-20910")
def _writes_across_resets(history: History) -> Iterator[Sign]:
    """A consumer that outlasts a successful reset is no member, so it does not raise the group's epoch either."""
    resets = [reset for reset in history.all(ev.AlterShareOffsets) if reset.type == OK and reset.offset is not None]
    for group, topic in dict.fromkeys((reset.key, reset.topic) for reset in resets):
        for first, second in pairwise(reset for reset in resets if (reset.key, reset.topic) == (group, topic)):
            polls = history.all(ev.SharePoll, key=group)
            removed = {poll.consumer for poll in polls if poll < first}
            loaded = {
                (poll.consumer, key)
                for poll in polls
                if poll.type == OK and first < poll < second and poll.consumer in removed
                for key in poll.records
            }
            for done in history.later(second.index, ev.ShareAcknowledge, key=group):
                for key in done.offsets:
                    is_confirmed = done.type == OK and key not in done.errors
                    if is_confirmed and (done.consumer, key) in loaded and topic_of(key) == topic:
                        yield Sign(done, "KAFKA-20910", key, events=only(second), group=group)


@finds("KAFKA-21344")
def _fetches_without_rotation(history: History) -> Iterator[Sign]:
    session_of = attrgetter("group", "client", "node")
    for (group, _, broker), session in groupby(sorted(history.all(ev.ShareFetched), key=session_of), session_of):
        fetches = list(session)
        for key in dict.fromkeys(start.key for start in history.all(ev.LeaderStart, node=broker)):
            served = [-1, *(place for place, fetch in enumerate(fetches) if fetch.key == key), len(fetches)]
            for others in (fetches[before + 1 : after] for before, after in pairwise(served)):
                leader = history.last(others[-1].index, ev.LeaderStart, key=key) if others else None
                if len(others) >= _STARVING_FETCHES and leader and leader.node == broker and _are_full(history, others):
                    yield Sign(others[0], "KAFKA-21344", key, until_us=others[-1].time_us + HANDLING_US, group=group)


def _are_full(history: History, fetches: Sequence[ev.ShareFetched]) -> bool:
    """Whether most fetches have left records behind. One with room to spare reads each partition, in any order."""
    appends = ((fetch, history.last(fetch.index, ev.LogAppend, node=fetch.node, key=fetch.key)) for fetch in fetches)
    full = sum(
        append is not None and fetch.ranges[-1][1] + 1 < append.base_offset + len(append.records)
        for fetch, append in appends
    )
    return 2 * full > len(fetches)


@finds("KAFKA-21558")
def _unreachable_former_leaders(history: History) -> Iterator[Sign]:
    cuts = [fault for fault in history.all(ev.Injected) if fault.error is None and has_trait(fault.f, Trait.CUTS_LINKS)]
    readers = dict.fromkeys(
        (fetch.group, fetch.key, fetch.client, fetch.node) for fetch in history.all(ev.ShareFetched)
    )
    for group, key, client, broker in readers:
        for former, start in pairwise(history.all(ev.LeaderStart, key=key)):
            if former.node != broker or start.node == broker:
                continue
            fetches = history.later(start.index, ev.ShareFetched, node=start.node, key=key)
            moved = next((fetch for fetch in fetches if (fetch.group, fetch.client) == (group, client)), None)
            for cut in cuts:
                end_us = NEVER if cut.remains else cut.time_us + cut.duration_us
                if cut < start and start.time_us < end_us and {client, broker} in map(set, cut.links or ()):
                    yield Sign(start, "KAFKA-21558", key, until_us=min(end_us, time_of(moved)), group=group)


@finds("SHARE-INIT-AFTER-DELETION")
def _initialisations_of_deleted_groups(history: History) -> Iterator[Sign]:
    """Only the coordinator's log shows an initialisation."""
    for deletion in history.all(ev.DeleteGroup):
        words = f"Unable to initialize share group state partition metadata for {deletion.key}."
        for fault in history.all(ev.ServerFault):
            if words in fault.lines[0] and fault.at_us >= deletion.time_us:
                yield Sign(fault, "SHARE-INIT-AFTER-DELETION", WHOLE_CLUSTER, events=only(fault))


@finds("SHARE-LATE-INIT")
def _initialisations_after_progress(history: History) -> Iterator[Sign]:
    appends = (append for append in history.all(ev.LogAppend) if topic_of(append.key) == SHARE_TOPIC)
    for append in (append for append in appends if append.role == "leader"):
        owners = {record.partition("=")[0] for record in append.records if record.endswith(INITIAL_SHARE_STATE)}
        if not owners:
            continue
        for group, name in _with_progress(history, append):
            if f"{escaped(group)}:{topic_id_of(name)}:{index_of(key_of(name))}" in owners:
                yield Sign(append, "SHARE-LATE-INIT", key_of(name), group=group)


def _with_progress(history: History, append: ev.LogAppend) -> Iterator[tuple[str, str]]:
    """Yield each group and partition with a confirmed accept or reject since its last reset."""
    confirmed: dict[tuple[str, str], None] = {}
    # By process, the group of an open reset. A reset writes its state before it is answered.
    resetting: dict[int, str] = {}
    for event in history.events[: append.index]:
        if isinstance(event, ev.ShareAcknowledge) and event.type == OK:
            for key, answers in event.offsets.items():
                if key not in event.errors and any(how in (ev.ACCEPT, ev.REJECT) for _, how in answers):
                    confirmed[event.key, key] = None
        elif isinstance(event, ev.AlterShareOffsets | ev.DeleteGroup):
            resetting.pop(event.process, None)
            if event.type == INVOKE:
                resetting[event.process] = event.key
            elif event.type in (OK, INFO):
                confirmed = {(group, key): None for group, key in confirmed if group != event.key}
    kept = [(group, key) for group, key in confirmed if group not in resetting.values()]
    return ((group, name) for group, key in kept for name in list(history.metadata.updates) if key_of(name) == key)
