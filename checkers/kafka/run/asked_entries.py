"""Whether each hand-written operation that changes something took place. `served_clients` reports the result.

Example: a schedule moves a share group's offsets while the group has a member. The coordinator refuses that, as it
must. No rule is broken, but the user's scenario did not happen, so the verdict is UNKNOWN.

An *entry* is one item of a written workload, with its repetitions. The header lists these in `asked_entries`, and each
of their invocations has the entry's number. One success is enough. A failure that a fault can have caused is a result
of the scenario, and gets only a note. So is, without a note, the fencing of a group's member or of a producer.
"""

from collections import defaultdict
from collections.abc import Iterator, Sequence

from fencepost.checkers.kafka.black_box.refusals import is_refusal
from fencepost.checkers.kafka.refusals.allowed import OF_STALE_MEMBERS, SILENCE
from fencepost.checkers.state.client_calls import ClientCall
from fencepost.checkers.state.shared import SharedState
from fencepost.checkers.state.spans import ALWAYS, Span, overlapping
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import INVOKE
from fencepost.histories.group_partitions import INTERNAL_TOPICS
from fencepost.histories.header import Header
from fencepost.histories.partition_names import topic_of
from fencepost.histories.workload import AskedEntry

type Call = ClientCall[ev.KafkaOperation]

OPT_OUT = 'if that is intended, give it "asked": false'
#: These errors follow from the request alone, so no fault explains them.
_OF_WRONG_REQUESTS = frozenset(
    {"INVALID_REQUEST", "INVALID_CONFIG", "INVALID_PARTITIONS", "INVALID_TOPIC_EXCEPTION", "INVALID_GROUP_ID"}
)
#: With these errors, a coordinator or a leader fences a client that another one has replaced.
_OF_FENCING = frozenset(
    {*OF_STALE_MEMBERS, "FENCED_INSTANCE_ID", "UNRELEASED_INSTANCE_ID", "INVALID_RECORD_STATE"}
    | {"PRODUCER_FENCED", "INVALID_PRODUCER_EPOCH"}
)
#: Why a client skips an operation.
_WHY_SKIPPED = {
    ev.CommitOffsets.F: "its consumer had nothing to commit",
    ev.ShareAcknowledge.F: "its consumer held no record",
    ev.Unsubscribe.F: "its client had no consumer in that group",
    ev.ShareClose.F: "its client had no consumer in that group",
}


def calls_by_entry(header: Header, state: SharedState) -> Iterator[tuple[AskedEntry, list[Call]]]:
    """Yield each entry with its calls, which include repetitions and retries."""
    if not header.asked_entries:
        return
    calls: dict[tuple[int | None, str], list[Call]] = defaultdict(list)
    for call in state.calls.of(ev.KafkaOperation):
        calls[call.asked.entry, call.asked.f].append(call)
    for entry in map(AskedEntry._make, header.asked_entries):
        yield entry, calls[entry.number, entry.f]


def has_taken_place(calls: Sequence[Call]) -> bool:
    """Return whether one of an entry's calls has done its work, or has been fenced."""
    has_lost_answer = False
    for call in calls:
        error = call.answer.error
        if (call.is_ok and not _has_changed_nothing(call.answer)) or _is_fenced(call):
            return True
        # The cluster is in the state that was asked for.
        has_lost_answer |= call.answer.open_attempts > 1 or (error in SILENCE and call.may_act_later)
        if error == "ELECTION_NOT_NEEDED" or (error == "TOPIC_ALREADY_EXISTS" and has_lost_answer):
            return True
    return False


def invented_partition(calls: Sequence[Call], header: Header, state: SharedState) -> str | None:
    """Return a partition that never existed, but whose offset a call has committed or deleted.

    Kafka refuses that partition of the request, and the model does not.
    """
    for call in (call for call in calls if call.is_ok and header.offers(ev.LogOpened.F)):
        match call.asked:
            case ev.CommitOffsets(offsets=partitions) | ev.DeleteOffsets(partitions=partitions):
                for partition in partitions or ():
                    if not state.timeline.all(ev.LogOpened, key=partition):
                        return partition
    return None


def has_met_fault(calls: Sequence[Call], state: SharedState) -> bool:
    """Return whether a fault can have caused the failure of one of these calls."""
    for call in calls:
        span = Span(call.asked.time_us, ALWAYS.until_us) if call.answer.type == INVOKE else call.span
        is_wrong = is_refusal(call.answer.error) or call.answer.error in _OF_WRONG_REQUESTS
        if call.is_ok or is_wrong or _names_missing_topic(call, state):
            continue
        if overlapping(span, state.disturbances.of_faults(call.client)):
            return True
    return False


def outcome_words(entry: AskedEntry, calls: Sequence[Call]) -> str:
    """Describe the end of an entry that has not taken place."""
    if not calls:
        return f"was skipped, because {_WHY_SKIPPED[entry.f]}" if entry.f in _WHY_SKIPPED else "never began"
    last = calls[-1]
    if last.is_ok:
        return "changed nothing"
    return f"failed with {last.answer.error}" if last.answer.error else "got no response"


def _is_fenced(call: Call) -> bool:
    """An outsider's commit gets such an error too if the group has members, although nobody has replaced its client."""
    is_of_outsider = isinstance(call.asked, ev.CommitOffsets) and call.asked.is_of_outsider
    return call.answer.error in _OF_FENCING and not is_of_outsider


def _names_missing_topic(call: Call, state: SharedState) -> bool:
    """Whether a request was refused for a topic that nobody has tried to create, such as a misspelt one."""
    if call.answer.error != "UNKNOWN_TOPIC_OR_PARTITION":
        return False
    match call.asked:
        case ev.Reassign() | ev.ElectLeader() | ev.DeleteRecords():
            topics = {topic_of(call.asked.key)}
        case ev.TopicChange() | ev.AlterConfig():
            topics = {call.asked.key}
        case ev.CommitOffsets():
            topics = set(map(topic_of, call.asked.offsets or ()))
        case _:
            return False
    return bool(topics.difference(INTERNAL_TOPICS, (creation.asked.key for creation in state.calls.of(ev.CreateTopic))))


def _has_changed_nothing(answer: ev.KafkaOperation) -> bool:
    """Whether a successful request has found nothing to change, and no earlier attempt can have changed it."""
    match answer:
        case ev.AlterShareOffsets(changed=0) | ev.DeleteAcl(deleted=False):
            return not answer.may_act_later
    return False
