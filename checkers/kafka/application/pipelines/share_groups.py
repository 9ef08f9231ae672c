"""The findings that only a member of a share group can have, and the blame for its skipped input.

*NoEarlyAccept.* Example: with implicit acknowledgement, the next poll accepts a record whose output is still in the
producer's buffer. The rule needs no crash. It is not checked if the application calls a dependency or writes to another
topic, where the record may be safe. Neither is it without ids, for output outside Kafka, or for several groups on one
input. The result says so. If it keeps records on its own disk, give `--allow early-accepts`.

*NoExhaustedInput.* Example: a service releases each record while its database is down, and after five deliveries the
broker drops it. In a pipeline that is traced by ids, such a record is a skipped input instead.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field

from fencepost.checkers.kafka.application.pipelines.account import Account, AccountedInput
from fencepost.checkers.kafka.application.queries import ApplicationReader
from fencepost.checkers.kafka.application.share_outcomes import EXHAUSTED, SharedPartition
from fencepost.checkers.kafka.guarantees.damage import Blame, Damage, Party
from fencepost.checkers.kafka.guarantees.traffic import Stored
from fencepost.histories import vocabulary as ev
from fencepost.histories.partition_names import topic_of
from fencepost.histories.text import flags
from fencepost.histories.text.plurals import count

ACCEPT_LATER = (
    "Wait until the output is durable before you accept a record, or with implicit acknowledgement poll again"
)


def why_skipped(account: Account, record: Stored | None) -> tuple[Blame, tuple[int, ...]] | None:
    """Explain why a share group has passed an input without an output. None if it did not end in such a group."""
    if record is None or not (shares := account.position_at(record).shares):
        return None
    shared, offset = shares[0], record.offset
    if offset in shared.answers:
        request, how = shared.answers[offset]
        if how == ev.REJECT:
            explanation = (
                "it rejected the record",
                f"Write a dead letter first, or accept this with {flags.allow('skips')}",
            )
            return Party.APPLICATION.blamed(*explanation), (request.index,)
        if account.sides.reader.faults:
            return Party.APPLICATION.blamed("it accepted the record without an output", ACCEPT_LATER), (request.index,)
    elif offset in shared.endings and shared.endings[offset].how == EXHAUSTED:
        return _exhaustion(shared, offset), (shared.endings[offset].event.index,)
    elif reset := next(
        (reset for reset in shared.resets if reset.log_start_offset <= offset < reset.start_offset), None
    ):
        again = "" if reset is shared.resets[0] else " again, because Kafka stores no start before an acknowledgement"
        evidence = f"share group {shared.group} started at {reset.reset}{again}"
        advice = "Set the group's share.auto.offset.reset=earliest, for example in --setup"
        return Party.SETTING.blamed(evidence, advice), (reset.index,)
    return None


def _exhaustion(shared: SharedPartition, offset: int) -> Blame:
    if offset not in shared.received:
        evidence = "the broker dropped the record at the limit of deliveries, although none had reached the application"
        return Party.SETTING.blamed(evidence, "Raise the group's share.delivery.count.limit")
    was_released = isinstance(shared.endings[offset].event, ev.ShareAcknowledging)
    return Party.APPLICATION.blamed(
        f"the broker dropped the record at the limit of {shared.deliveries.get(offset, 0)} deliveries, after "
        + ("the application had released it" if was_released else "its lock had ended without an answer"),
        "Retry without giving the record back, or write a dead letter at its last delivery",
    )


@dataclass(slots=True)
class Accepts:
    """The result of checking that a share consumer accepts each input only after its output is durable.

    early: each input with the request that accepted it before any of its outputs was acknowledged or committed.
    """

    compared: int = 0
    unchecked: int = 0
    early: list[tuple[AccountedInput, ev.AppAcknowledge]] = field(default_factory=list)


def accepts_of(account: Account) -> Accepts:
    """Compare the time at which a share group accepted each input with that of its first durable output."""
    reader, outputs, accepts = account.sides.reader, account.sides.pipeline.outputs, Accepts()
    if not reader.shared:
        return accepts
    elsewhere = {
        send.owner for partition in reader.finish() if partition.topic not in outputs for send in partition.sends
    }
    for entry in account.entries:
        if entry.record is None or (account.is_traced and not entry.outputs):
            continue
        shares, sends = (
            account.position_at(entry.record).shares,
            [output.send for output in entry.outputs if output is not None],
        )
        answers = [share.answers[entry.record.offset] for share in shares if entry.record.offset in share.answers]
        if (request := next((request for request, how in answers if how == ev.ACCEPT), None)) is None:
            continue
        if not sends or len(shares) > 1 or reader.dependencies or request.instance in elsewhere:
            accepts.unchecked += 1
            continue
        accepts.compared += 1
        # The log has an idempotent batch under its first attempt, which may have got no answer.
        if request.index < min((send.promise or send.sent).index for send in sends):
            accepts.early.append((entry, request))
    return accepts


def exhausted_inputs(reader: ApplicationReader, accounts: Sequence[Account]) -> Iterator[tuple[Damage, int]]:
    """Yield a finding and a count for the records that a share group dropped at the delivery limit.

    Partitions whose inputs a pipeline matches by id are left out, because those records count as skipped.
    """
    traced = {topic for account in accounts if account.must_have_outputs for topic in account.sides.pipeline.sources}
    for key, groups in reader.shared.items():
        log = reader.partitions[key].log if key in reader.partitions and topic_of(key) not in traced else None
        stored = (
            {batch.offset + position for batch in log.batches for position in range(len(batch.records))}
            if log
            else set()
        )
        for name, shared in groups.items():
            if name in reader.groups and (offsets := [offset for offset in shared.exhausted() if offset in stored]):
                what = f"Share group {name} dropped {count(len(offsets), 'record')} of {key}"
                what += f", the first at offset {offsets[0]}"
                event = shared.endings[offsets[0]].event
                yield Damage(what, _exhaustion(shared, offsets[0]), event, (), key), len(offsets)
