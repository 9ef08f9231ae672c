"""Says who is at fault if a pipeline has skipped, repeated or reordered a record, and what to change.

It does not decide whether there is a violation. It only explains one, from the requests that the application sent: its
fetches, produces and commits, its stops, and its failed calls to a database. Each function tries the possible causes
from the most specific to the most general. The answer is a `Blame`: a party (the application, its client library or a
setting), the evidence, and advice.

A `Stored` is a record in a topic, with the `send` that wrote it: one attempt to produce a batch. A send's `owner` is
the instance that made it, and its `life` tells apart the processes of that instance. A *delivery* is a fetch response
that had the record.

Example: an input has no output. An instance committed past it, and was then killed. So the application is at fault, and
should commit only after the output is stored.

The `reader` has what the cluster saw. `reader.finish()` returns all partitions, each with its sends, its fetches
(`reads`) and its commits by group. `reader.contents` has the ids of a send's records. An input that is None is not in
Kafka: it is an HTTP request, or a row of an outbox.
"""

from collections.abc import Mapping, Sequence
from itertools import pairwise

from fencepost.checkers.core.observations import NEVER
from fencepost.checkers.kafka.application import expiry
from fencepost.checkers.kafka.application.groups import fetch_position
from fencepost.checkers.kafka.application.pipelines.resumption import past_commit
from fencepost.checkers.kafka.application.process_ends import ProcessEnd
from fencepost.checkers.kafka.application.queries import ApplicationReader
from fencepost.checkers.kafka.application.reset_policy import began_at_end
from fencepost.checkers.kafka.guarantees.damage import Blame, Party
from fencepost.checkers.kafka.guarantees.traffic import Commit, Partition, Read, Send, Stored
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.text import flags
from fencepost.histories.text.durations import rough_duration, seconds
from fencepost.histories.vocabulary import ACKS_ALL

#: Errors of Produce that a client retries without reporting them. The batch was not appended.
_RETRIED = ("NOT_LEADER_OR_FOLLOWER", "NOT_ENOUGH_REPLICAS", "UNKNOWN_TOPIC_OR_PARTITION", "KAFKA_STORAGE_ERROR")


def _if_not_one_to_one(reader: ApplicationReader) -> str:
    if reader.has_tokens_as_ids:
        if reader.faults:  # the same input had its usual effects without them
            return ""
        return 'If it is meant to filter or to fan out, state its effects-per-input, such as "0-1" or 2'
    is_one_to_one = reader.app_header.expect == "each"
    return f"If it is meant to filter or to fan out, use {flags.expect('baseline')}" if is_one_to_one else ""


def partition_of(reader: ApplicationReader, record: Stored) -> Partition:
    return next(partition for partition in reader.finish() if record.send in partition.sends)


def _deliveries(reader: ApplicationReader, record: Stored) -> list[Event]:
    return [read.answer for read in partition_of(reader, record).reads if record.offset in read.offsets]


def repeated(reader: ApplicationReader, record: Stored | None, outputs: Sequence[Stored], topic: str) -> Blame:
    """Explain why an input has two outputs.

    record: the input; None if it is not in Kafka, such as a row of an outbox.
    outputs: the two outputs; empty if they are not in Kafka, such as rows of a database.
    """
    allow = f"accept this with {flags.allow('duplicates', topic)}"
    if not outputs:
        return _repeated_effect(reader, record, allow)
    first, other = (output.send for output in outputs)
    is_reread = record is not None and _was_read_again(reader, _deliveries(reader, record), first, other)
    # A library's retry keeps the record's timestamp. The application's own gets a new one.
    is_restamped = first.stamps[outputs[0].place] != other.stamps[outputs[1].place]
    is_same = outputs[0].record == outputs[1].record and reader.is_same_process(first, other)
    if is_same and not first.is_acknowledged and not is_restamped:
        if first.is_idempotent:
            return Party.LIBRARY.blamed("the producer is idempotent, but its retry was appended too")
        return Party.SETTING.blamed(
            "the producer retried its output without idempotence", "Set enable.idempotence=true"
        )
    if record is None and reader.has_ended_since(first.owner, first.sent.index, other.sent.index):
        return Party.APPLICATION.blamed(
            "it ended after sending the record, and sent it again after its restart",
            f"An outbox cannot avoid that; {allow}",
        )
    if first.owner != other.owner and (record is None or not reader.groups):
        return Party.APPLICATION.blamed(
            "two instances each wrote an output for it",
            "Let only one instance take each input, as with a consumer group or a lock on an outbox's rows",
        )
    if is_same and not first.is_acknowledged and not is_reread:
        return Party.APPLICATION.blamed(
            "it sent its output again after an error, but the first was written",
            "Leave retries to an idempotent producer",
        )
    if not is_reread:
        return Party.APPLICATION.blamed("it read the record once, and wrote two outputs", _if_not_one_to_one(reader))
    if first.is_transactional and other.is_transactional:
        return Party.APPLICATION.blamed(
            "two committed transactions have the output",
            "Commit the offsets only in the transaction, with the consumer's group metadata",
        )
    return Party.APPLICATION.blamed(
        "the output was written, but its offset was not committed before the record was delivered again",
        f"Write both in one transaction, or {allow}",
    )


def _repeated_effect(reader: ApplicationReader, record: Stored | None, allow: str) -> Blame:
    """Explain an effect outside Kafka that happened twice, such as a row in a database."""
    if record is not None and len(_deliveries(reader, record)) > 1:
        evidence = "the record was delivered again, and its effect was repeated"
        return Party.APPLICATION.blamed(evidence, f"Make the effect idempotent, or {allow}")
    for call in _failed_calls(reader, record):
        if isinstance(call, ev.DependencyAnswer):
            evidence = f"{_call_words(reader, call)}, but the call had taken effect"
            return Party.APPLICATION.blamed(evidence, f"Make the retry idempotent, or {allow}")
    return Party.APPLICATION.blamed("it read the record once, and its id is there twice", f"Write it once, or {allow}")


def _was_read_again(reader: ApplicationReader, deliveries: Sequence[Event], first: Send, second: Send) -> bool:
    """Whether another delivery of the input can have caused the second output."""
    if len(deliveries) < 2:
        return False
    is_other_process = not reader.is_same_process(first, second)
    return is_other_process or any(first.sent.index < delivery.index < second.sent.index for delivery in deliveries)


def reordered(reader: ApplicationReader, early: Stored, passed: Stored) -> Blame:
    """Explain why the output `early` has overtaken the output `passed` of an earlier input."""
    first = next(send for send in partition_of(reader, passed).sends if passed.record in send.records)
    if first.number < early.send.number and not first.is_idempotent:
        return Party.SETTING.blamed(
            "without idempotence, a failed batch was retried after a later one", "Set enable.idempotence=true"
        )
    if early.send.owner != passed.send.owner:
        return Party.APPLICATION.blamed(
            "two instances wrote the outputs of one key", "Finish or drop the work of a partition when it is revoked"
        )
    return Party.APPLICATION.blamed("it sent them in that order", "Process the records of one key one after another")


def skipped(
    reader: ApplicationReader,
    inputs: Sequence[tuple[str, Stored | None]],
    sinks: list[str],
    worked_to: Mapping[str | None, int],
) -> tuple[Blame, tuple[int, ...]]:
    """Explain why these inputs, each with its id, have no output. Also return the events that show it.

    worked_to: by partition, the offset of the last input that has an output.
    """
    name, record = inputs[0]
    tried = [
        send
        for partition in reader.of_topics(sinks)
        for send in partition.sends
        if send in reader.contents and name in reader.contents[send].ids
    ]
    if tried and _overtaken_ids(reader, sinks).issuperset(dict(inputs)):
        return Party.APPLICATION_OR_LIBRARY.blamed(
            "its output got a retriable error, and the broker accepted a later batch of the new producer in its place",
            "Set max.in.flight.requests.per.connection=1",
        ), tried[-1].events
    is_held = name in reader.app_header.held_ids and (record is None or reader.has_tokens_as_ids)
    if is_held and reader.app_header.was_stopped and not any(send.is_acknowledged for send in tried):
        return Party.APPLICATION.blamed(
            "the outbox has its row, but no record was acknowledged "
            f"within {rough_duration(reader.app_header.lease_us)}",
            "Mark a row as sent only after its record is acknowledged, and take a claimed row again. "
            f"If that takes longer, raise {flags.RECOVER_WITHIN}",
        ), tried[-1].events if tried else ()
    if tried and record is not None and (fetch := _fetch_by_successor(reader, tried[-1], record)):
        return Party.APPLICATION.blamed(
            "after its output had failed, a new process fetched the record again, and went on without an output",
            "Process each record that a poll returns, also in the first poll, and skip none whose output has failed",
        ), (*tried[-1].events, fetch.answer.index)
    if record is None and not sinks and reader.has_tokens_as_ids:
        why = "it answered the request with success, but did not store it"
        return Party.APPLICATION.blamed(why, "Answer only after the work is stored"), ()
    if (
        record is None
        and name in (reader.app_header.accepted_ids or ())
        and not any(send.is_acknowledged for send in tried)
    ):
        return Party.APPLICATION.blamed(
            f"it answered the request with success, but its record was never {'acknowledged' if tried else 'sent'}",
            "Answer only after the acknowledgement, or keep the record in an outbox",
        ), tried[-1].events if tried else ()
    if tried:
        return _after_attempt(reader, tried[-1], record), tried[-1].events
    if record is None:
        return Party.APPLICATION.blamed(
            "no request with this id reached the cluster",
            "Mark a row as sent only after its record is acknowledged" if reader.faults else "",
        ), ()
    records = [skipped_record for _, skipped_record in inputs if skipped_record is not None]
    return past_commit(reader, record) or never_read(reader, record) or _after_delivery(reader, records, worked_to)


def _fetch_by_successor(reader: ApplicationReader, send: Send, record: Stored) -> Read | None:
    """Return the fetch in which another process got an input again, after its first reader ended without a commit."""
    if send.promise is not None:
        return None
    groups = [group.instances for group in reader.groups.values() if send.owner in group.instances]
    successors = {send.owner}.union(*groups)
    for read in partition_of(reader, record).reads:
        is_again = record.offset in read.offsets and read.instance in successors
        if is_again and reader.has_ended_since(send.owner, send.sent.index, read.answer.index):
            return read
    return None


def never_read(reader: ApplicationReader, record: Stored) -> tuple[Blame, tuple[int, ...]] | None:
    """Explain why the consumers have passed a record without reading it. Return None if they did read it."""
    if record.offset == reader.expired.get(str(record.send.sent.key)):
        why = "retention had deleted the records before it, and the consumer went on at the end of the log"
        return began_at_end(why), ()
    deletion = expiry.deletion_of(partition_of(reader, record), record.offset)
    if deletion is not None and not _deliveries(reader, record):
        why = f"retention deleted them before any consumer had fetched them: {expiry.reason_of(deletion)}"
        return Party.SETTING.blamed(why, expiry.advice_for(deletion)), (deletion.index,)
    if _was_passed_by_reset(partition_of(reader, record), record.offset):
        if not reader.commit_attempts and not reader.app_header.committing:
            why = "it commits no offsets, and its next consumer began behind the record"
            return Party.APPLICATION.blamed(why), ()
        why = "the group had no offset for that partition yet, and its next consumer began at the end"
        return began_at_end(why), ()
    if _deliveries(reader, record):
        return None
    has_begun_later = all(read.from_offset > record.offset for read in partition_of(reader, record).reads)
    if has_begun_later and not _passing_commits(reader, record, before=reader.app_header.first_event):
        return began_at_end("the consumer began behind it"), ()
    return Party.APPLICATION.blamed("its consumer went past it, but had never fetched it"), ()


def _overtaken_ids(reader: ApplicationReader, sinks: list[str]) -> set[str]:
    """Return the ids whose last attempt was overtaken by the first batch that a partition took from its producer.

    A partition accepts any sequence number from a producer that it does not know (KAFKA-15591).
    """
    is_overtaken: dict[str, bool] = {}
    for partition in reader.of_topics(sinks):
        accepted = [send.sequenced for send in partition.sends if send.sequenced and send.is_acknowledged]
        firsts = {send.producer_id: send for send in reversed(accepted)}
        for send in partition.sends:
            if (sequenced := send.sequenced) is not None and send in reader.contents:
                first = firsts.get(sequenced.producer_id, sequenced)
                is_retried = send.answer is not None and send.answer.error in _RETRIED
                is_behind = sequenced.epoch == first.epoch and sequenced.sequence < first.sequence
                is_overtaken |= dict.fromkeys(filter(None, reader.contents[send].ids), is_retried and is_behind)
    return {name for name in is_overtaken if is_overtaken[name]}


def _was_passed_by_reset(partition: Partition, offset: int) -> bool:
    """Whether a fetch jumped past this offset before anything was committed."""
    committed = min((commits[0].event.index for commits in partition.commits.values()), default=NEVER)
    reads = [read for read in partition.reads if read.answer.index < committed]
    for before, after in pairwise(reads):
        position = max(before.from_offset, before.offsets[-1] + 1) if before.offsets else before.from_offset
        if after.from_offset > max(offset, position):
            return True
    return False


def _after_delivery(
    reader: ApplicationReader, records: Sequence[Stored], worked_to: Mapping[str | None, int]
) -> tuple[Blame, tuple[int, ...]]:
    """Explain why records that were fetched have no output: a failed call, a stop after the commit, or neither.

    A crash is blamed only if the last skipped record of each partition has such an explanation too. Otherwise the
    application also skips records while it runs normally, as a filter does.
    """

    def is_explained(record: Stored) -> bool:
        is_at_end = reader.app_header.was_stopped and record.offset > worked_to.get(record.send.sent.key, -1)
        return is_at_end or bool(crash_after_commit(reader, record) or _interruption(reader, record))

    first = records[0]
    lasts = {record.send.sent.key: record for record in records if _deliveries(reader, record)}
    commits = tuple(commit.event.index for commit in _passing_commits(reader, first)[:1])
    advice = "Commit an offset only after its output is stored; auto-commit does not wait for that"
    calls = _failed_calls(reader, first)
    crash = crash_after_commit(reader, first)
    if crash is None and (interrupted := _interrupted_calls(reader, first)):
        why = f"it ended after a call to {interrupted[-1].key}, got the record again, and did not finish it"
        return Party.APPLICATION.blamed(why, "Make the calls for one record one transaction"), commits
    calls = [
        call for call in calls if not reader.has_ended_since(call.instance, call.index, min(commits, default=NEVER))
    ]
    if calls and (crash is None or calls[0].index < crash[0].index):
        why = f"{_call_words(reader, calls[0])}, and it went on without the output"
        remedy = "Repeat a call that has failed, or exit; commit only after it has succeeded"
        if isinstance(calls[0], ev.DependencyCall) and calls[0].rejection and calls[0].protocol != "HTTP":
            remedy = "A deadlock rolls the whole transaction back, so repeat all of that, or exit"
        return Party.APPLICATION.blamed(why, remedy), (calls[0].index, *commits)
    if crash is None and (unread := _unread_state(reader, first)):
        why = f"that process began its work before it had read {unread} to the end, and went on without an output"
        return Party.APPLICATION.blamed(
            why, "Load a topic up to its end offset; an empty poll or an error is not its end"
        ), commits
    if not all(map(is_explained, (first, *lasts.values()))):
        if all(_came_first_after_restart(reader, record) for record in (first, *lasts.values())):
            why = "a new process got the record with its first fetch, and went on without an output"
            return Party.APPLICATION.blamed(
                why, "Process each record that a poll returns, also in the first poll"
            ), commits
        why = "it fetched the record and went on without an output"
        if crash or _interruption(reader, first):
            why += ", and also skipped records that no crash or rebalance followed"
        elif not reader.ends:
            why += ", and no crash explains that"
        return Party.APPLICATION.blamed(why, _if_not_one_to_one(reader)), commits
    if crash is None and (interruption := _interruption(reader, first)):
        return Party.APPLICATION.blamed(f"it fetched the record before {interruption}, and no output followed"), commits
    if crash is None:
        why = "it committed past the record, and had written no output when it was stopped at the end of the run"
        return Party.APPLICATION.blamed(why, _if_not_one_to_one(reader)), commits
    commit, end = crash
    who = reader.app_header.name_of(commit.instance)
    why = f"{who} committed past it at {seconds(commit.time_us)}, and {'exited' if end.is_exit else 'ended'}"
    return Party.APPLICATION.blamed(f"{why} before it had written the output", advice), (commit.index, end.event)


def _came_first_after_restart(reader: ApplicationReader, record: Stored) -> bool:
    """Whether a record's last delivery was the first from its partition to a process that follows another."""
    reads = [read for read in partition_of(reader, record).reads if read.offsets]
    for delivery in [read for read in reads if record.offset in read.offsets][-1:]:
        born = reader.ends.lifetime(delivery.instance, delivery.answer.index).start
        own = (read for read in reads if read.instance == delivery.instance and read.answer.index >= born)
        return born > 0 and next(own) is delivery
    return False


def _interruption(reader: ApplicationReader, record: Stored) -> str | None:
    """Return what has happened to a process after it had fetched a record: its end, a rebalance, or nothing."""
    reads = [read for read in partition_of(reader, record).reads if record.offset in read.offsets]
    if any(reader.has_ended_since(read.instance, read.answer.index) for read in reads):
        return "its process ended"
    for group in reader.groups.values():
        for event in group.membership:
            is_move = isinstance(event, ev.AppAssignment) and record.send.sent.key in event.partitions
            is_at_work = event.time_us <= (reader.app_header.ended_us or NEVER)
            if (
                is_move
                and is_at_work
                and any(read.instance in group.instances and read.answer.index < event.index for read in reads)
            ):
                return "a rebalance"
    return None


def _unread_state(reader: ApplicationReader, record: Stored) -> str | None:
    """Return a partition with state, such as prices, that the service had not loaded yet when it got this record."""
    app_header = reader.app_header
    *_, delivery = (read for read in partition_of(reader, record).reads if record.offset in read.offsets)
    life = range(reader.ends.lifetime(delivery.instance, delivery.answer.index).start, delivery.answer.index)
    for key in app_header.reading:
        state = reader.partitions.get(key)
        if (
            state is None
            or state.log is None
            or not state.log.batches
            or state.commits
            or state.topic in reader.checked_inputs
        ):
            continue
        instance_reads = [read for read in state.reads if read.instance == delivery.instance]
        is_of_setup = all(send.sent.index < app_header.first_event for send in state.sends)
        position = fetch_position([read for read in instance_reads if read.answer.index in life])
        if is_of_setup and (instance_reads or not state.reads) and position < state.log.end_offset:
            return key
    return None


def _interrupted_calls(reader: ApplicationReader, record: Stored) -> list[ev.DependencyStep]:
    """Return the calls to a dependency by a process that had this record, and died before it was fetched again.

    There are none if a call has failed after that fetch, which explains the missing output too.
    """
    *earlier, last = (read for read in partition_of(reader, record).reads if record.offset in read.offsets)
    if any(call.index > last.answer.index for call in _failed_calls(reader, record)):
        return []
    ended = [read for read in earlier if reader.has_ended_since(read.instance, read.answer.index, last.answer.index)]
    return [
        call
        for call in reader.calls
        if isinstance(call, ev.DependencyAnswer)
        and any(read.instance == call.instance and read.answer.index < call.index < last.answer.index for read in ended)
    ]


def _failed_calls(reader: ApplicationReader, record: Stored | None) -> list[ev.DependencyStep]:
    """Return the calls to a dependency that failed while an instance had this record, and had not committed it."""
    if record is None or not reader.failed_calls:
        return []
    reads = [read for read in partition_of(reader, record).reads if record.offset in read.offsets]
    end = min((commit.event.index for commit in _passing_commits(reader, record)), default=NEVER)
    return [
        call
        for call in reader.failed_calls
        if any(read.instance == call.instance and read.asked.index < call.index < end for read in reads)
    ]


def _call_words(reader: ApplicationReader, call: ev.DependencyStep) -> str:
    who, when = reader.app_header.name_of(call.instance), seconds(call.time_us)
    if isinstance(call, ev.DependencyAnswer):
        return f"an answer of {call.key} to {who} was {'lost' if call.cut else 'delayed'} at {when}"
    if isinstance(call, ev.DependencyCall) and call.rejection:
        return f"a call of {who} to {call.key} got the {call.protocol} error {call.rejection} at {when}"
    return f"a call of {who} to {call.key} failed at {when}"


def _after_attempt(reader: ApplicationReader, send: Send, record: Stored | None) -> Blame:
    """Explain an output that was sent and is not in the log. A transactional send has a `promise` once it commits."""
    if send.is_transactional and send.promise is None:
        return Party.APPLICATION.blamed(
            "its transaction did not commit, and the application went on",
            "" if record is None else "Seek to the committed offsets after an abort",
        )
    if send.is_acknowledged and send.acks != ACKS_ALL:
        return Party.SETTING.blamed(f"its output was written with acks={send.acks}, and then lost", "Set acks=all")
    if send.is_acknowledged:
        return Blame(None, "Its output was acknowledged and then lost; see NoLostWrite")
    why = "its output was sent but not acknowledged, and the application went on"
    if record is None:
        return Party.APPLICATION.blamed(why, "Check each delivery before you mark the row as sent")
    if _passing_commits(reader, record, before=NEVER if send.answer is None else send.answer.index):
        return Party.APPLICATION.blamed(why, "Check each delivery before you commit")
    return Party.APPLICATION.blamed(why, "After a failed write, send again or seek back, before any later commit")


def _passing_commits(reader: ApplicationReader, record: Stored, before: int = NEVER) -> list[Commit]:
    commits = (commit for listed in partition_of(reader, record).commits.values() for commit in listed)
    return sorted(
        (commit for commit in commits if commit.offset > record.offset and commit.event.index < before),
        key=lambda commit: commit.event.index,
    )


def crash_after_commit(reader: ApplicationReader, record: Stored) -> tuple[ev.AppCommit, ProcessEnd] | None:
    """Return the first attempt to commit past a record, and the end of that process, if it has ended."""
    for commit in reader.commit_attempts:
        if commit.offsets.get(record.send.sent.key or "", -1) > record.offset:
            end = reader.ends.after(commit.instance, commit.index)
            return end and (commit, end)
    return None
