"""Derives the diagnosis of a skipped input from the last step of its story.

That step is a jump past the input, a write of its output, a failed call, or a fetch. The diagnosis states that step and
what followed it, as the history has them. It has advice only if those steps show the mistake.

Example: the last step is a fetch. The instance then committed past the input, and was killed. So it should commit only
after the output is stored.
"""

from collections.abc import Collection, Mapping, Sequence
from typing import NamedTuple

from fencepost.checkers.core.observations import NEVER
from fencepost.checkers.kafka.application import expiry
from fencepost.checkers.kafka.application.groups import fetch_position
from fencepost.checkers.kafka.application.input_steps import InputSteps
from fencepost.checkers.kafka.application.pipelines.blame import call_words, if_not_one_to_one
from fencepost.checkers.kafka.application.queries import ApplicationReader
from fencepost.checkers.kafka.application.reset_policy import began_at_end
from fencepost.checkers.kafka.guarantees.damage import Blame, Party
from fencepost.checkers.kafka.guarantees.traffic import PolledRecords, Send, Stored
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import OK
from fencepost.histories.text import flags
from fencepost.histories.text.durations import rough_duration, seconds
from fencepost.histories.vocabulary import ACKS_ALL

#: Errors of Produce that a client retries without reporting them. The batch was not appended.
_RETRIED = ("NOT_LEADER_OR_FOLLOWER", "NOT_ENOUGH_REPLICAS", "UNKNOWN_TOPIC_OR_PARTITION", "KAFKA_STORAGE_ERROR")
_COMMIT_LATER = "Commit an offset only after its output is stored; auto-commit does not wait for that"
_FIRST_POLL = "Process each record that a poll returns, also in the first poll"


class Diagnosis(NamedTuple):
    """Why an input has no output, with the indexes of the events that show it."""

    blame: Blame
    events: tuple[int, ...] = ()


def _of_application(evidence: str, advice: str = "", *events: int) -> Diagnosis:
    return Diagnosis(Party.APPLICATION.blamed(evidence, advice), events)


def _writes_of(reader: ApplicationReader, name: str, sinks: list[str]) -> list[Send]:
    sends = (send for partition in reader.of_topics(sinks) for send in partition.sends if send in reader.contents)
    return sorted((send for send in sends if name in reader.contents[send].ids), key=lambda send: send.number)


def lost_output(reader: ApplicationReader, name: str, sinks: list[str]) -> Diagnosis | None:
    """Explain a skipped input whose output the cluster had promised to keep, if it has one.

    This precedes every other diagnosis, because the application then had no reason to do more.
    """
    send = next((send for send in reversed(_writes_of(reader, name, sinks)) if send.promise), None)
    if send is None:
        return None
    if send.acks != ACKS_ALL:
        why = f"its output was written with acks={send.acks}, and then lost"
        return Diagnosis(Party.SETTING.blamed(why, "Set acks=all"), send.events)
    return Diagnosis(Blame(None, "Its output was acknowledged and then lost; see NoLostWrite"), send.events)


def why_skipped(
    reader: ApplicationReader,
    inputs: Sequence[tuple[str, Stored | None]],
    sinks: list[str],
    instances: Collection[int],
    worked_to: Mapping[str | None, int],
) -> Diagnosis:
    """Explain why the first of these inputs has no output, if `lost_output` does not.

    inputs: each with its id. One that is None is not in Kafka: it is an HTTP request, or a row of an outbox.
    instances: those of the pipeline's service.
    worked_to: by partition, the offset of the last input that has an output.
    """
    name, record = inputs[0]
    writes = _writes_of(reader, name, sinks)
    write, cited = (writes[-1], writes[-1].events) if writes else (None, ())
    if write and _overtaken_ids(reader, sinks).issuperset(dict(inputs)):
        why = "its output got a retriable error, and the broker accepted a later batch of the new producer in its place"
        return Diagnosis(Party.APPLICATION_OR_LIBRARY.blamed(why, "Set max.in.flight.requests.per.connection=1"), cited)
    is_held = name in reader.app_header.held_ids and (record is None or reader.has_tokens_as_ids)
    if is_held and reader.app_header.was_stopped and not any(send.is_acknowledged for send in writes):
        return _of_application(
            "the outbox has its row, but no record was acknowledged "
            f"within {rough_duration(reader.app_header.lease_us)}",
            "Mark a row as sent only after its record is acknowledged, and take a claimed row again. "
            f"If that takes longer, raise {flags.RECOVER_WITHIN}",
            *cited,
        )
    if record is None:
        return _outside_kafka(reader, name, writes, sinks)
    steps = InputSteps(reader, record, instances)
    if not steps.deliveries:
        return _after_write(reader, write, steps) if write else why_not_fetched(reader, steps)
    if steps.jump and not (write and steps.jump.answer.index < write.sent.index):
        return _after_jump(reader, steps, steps.jump)
    if write is None:
        lasts = {other.send.sent.key: other for _, other in inputs if other is not None}
        found = _after_call(reader, steps) or _after_fetch(reader, steps, [*map(steps.of, lasts.values())], worked_to)
        return found._replace(events=(*found.events, steps.passed_at)) if steps.passing_commit else found
    fetch = steps.deliveries[-1].answer
    if not steps.deliveries[1:] or fetch.index < (write.answer or write.sent).index:
        return _after_write(reader, write, steps)
    is_new = reader.has_ended_since(write.owner, write.sent.index, fetch.index)
    return _of_application(
        f"after its output had failed, {'a new process' if is_new else 'it'} fetched the record again, "
        "and sent no output",
        f"{_FIRST_POLL}, and skip none whose output has failed" if is_new else "",
        *cited,
        fetch.index,
    )


def why_not_fetched(reader: ApplicationReader, steps: InputSteps) -> Diagnosis:
    """Explain why the consumers have passed a record that no fetch of theirs had."""
    deletion = expiry.deletion_of(steps.partition, steps.record.offset)
    if deletion is not None and deletion.index < (steps.jump.answer.index if steps.jump else steps.passed_at):
        whose = "its" if InputSteps(reader, steps.record).deliveries else "any"
        why = f"retention deleted them before {whose} consumer had fetched them: {expiry.reason_of(deletion)}"
        return Diagnosis(Party.SETTING.blamed(why, expiry.advice_for(deletion)), (deletion.index,))
    if steps.jump:
        return _after_jump(reader, steps, steps.jump)
    return _of_application("its consumer went past it, but had never fetched it")


def _outside_kafka(reader: ApplicationReader, name: str, writes: Sequence[Send], sinks: list[str]) -> Diagnosis:
    if not sinks and reader.has_tokens_as_ids:
        why = "it answered the request with success, but did not store it"
        return _of_application(why, "Answer only after the work is stored")
    if name in (reader.app_header.accepted_ids or ()) and not any(send.is_acknowledged for send in writes):
        fate = "was never acknowledged" if writes else "never reached the output topic"
        return _of_application(
            f"it answered the request with success, but its record {fate}",
            "Answer only after the acknowledgement, or keep the record in an outbox",
            *(writes[-1].events if writes else ()),
        )
    if writes:
        return _after_write(reader, writes[-1], None)
    advice = "Mark a row as sent only after its record is acknowledged" if reader.faults else ""
    return _of_application("no record with this id reached the output topic", advice)


def _after_jump(reader: ApplicationReader, steps: InputSteps, jump: PolledRecords) -> Diagnosis:
    """Explain a loss by the offset at which a consumer went on.

    `auto.offset.reset` applies only without a valid committed offset. A consumer that passes one has moved by itself.
    """
    index, offset = jump.answer.index, steps.record.offset
    is_restarted = reader.ends.lifetime(jump.instance, index).start > 0
    who = f"{'after its restart, ' if is_restarted else ''}{reader.app_header.name_of(jump.instance or 0)}"
    what = f"{who} went on at offset {jump.from_offset} of {steps.partition.key}"
    committed = [commit.offset for commit in steps.commits if commit.event.index < index]
    log_start = max((start for start, deleted_at in steps.deletions() if deleted_at < index), default=0)
    if log_start > (committed[-1] if committed else 0):
        why = f"retention had deleted the records below offset {log_start}, and {what}"
        blame = began_at_end(why) if log_start <= offset else Party.SETTING.blamed(why)
    elif committed and committed[-1] <= offset:
        why = f"{what}, although its group had committed only offset {committed[-1]}"
        blame = Party.APPLICATION.blamed(why, "Do not seek past input that is not processed")
    elif committed:
        blame = began_at_end(what)
    elif reader.commit_attempts or reader.app_header.committing or jump is steps.reads[0]:
        blame = began_at_end(f"no offset was committed for that partition yet, and {what}")
    else:  # it may keep its offsets elsewhere, or may not have come to its first commit
        blame = Party.SETTING_OR_APPLICATION.blamed(f"no offset was committed for that partition yet, and {what}")
    return Diagnosis(blame, (index,))


def _after_write(reader: ApplicationReader, send: Send, steps: InputSteps | None) -> Diagnosis:
    """Explain an output that was sent, and is not among the committed records of its log."""
    commit = None if steps is None else steps.passing_commit
    then = ", and the input's offset was committed" if commit else ""
    end = reader.end_of_transaction(send)
    if end and end.type == OK and end.commit and not send.is_acknowledged:
        why = "its output was sent but not acknowledged, and its transaction committed without it"
        return _of_application(why, "Check each delivery before you commit the transaction", *send.events, end.index)
    # A commit that precedes the failure has passed the input by itself, so a seek would come too late.
    failure = end or send.answer
    is_early = commit is not None and commit.event.index < (NEVER if failure is None else failure.index)
    if reader.was_aborted(send):
        if is_early:
            advice = "Commit the offsets only in the transaction that has their output"
        else:
            has_gone_on = commit and not reader.has_ended_since(send.owner, send.sent.index, commit.event.index)
            advice = "Seek to the committed offsets after an abort" if has_gone_on else ""
        return _of_application(f"the transaction of its output was aborted{then}", advice, *send.events)
    if send.is_acknowledged:
        return _of_application(f"no commit of its output's transaction was acknowledged{then}", "", *send.events)
    if steps is None:
        advice = "Check each delivery before you mark the row as sent"
    elif is_early:
        advice = _COMMIT_LATER
    else:
        advice = "After a failed write, send again or seek back, before any later commit"
    return _of_application(f"its output was sent but not acknowledged{then}", advice, *send.events)


def _after_call(reader: ApplicationReader, steps: InputSteps) -> Diagnosis | None:
    """Explain a loss by a failed call of the process that went on to pass the input, if there is such a call."""
    passing = steps.passing_request
    calls = [
        call
        for call in steps.failed_calls
        if passing is None or call.instance == passing.instance
        if not reader.has_ended_since(call.instance, call.index, steps.passed_at)
    ]
    if not calls or (steps.end_after_commit and steps.end_after_commit[0].index < calls[0].index):
        return None
    call, advice = calls[0], "Repeat a call that has failed, or exit; commit only after it has succeeded"
    if isinstance(call, ev.DependencyCall) and call.rejection and call.protocol != "HTTP":
        advice = "A deadlock rolls the whole transaction back, so repeat all of that, or exit"
    return _of_application(f"{call_words(reader, call)}, and it went on without the output", advice, call.index)


def _after_fetch(
    reader: ApplicationReader, steps: InputSteps, lasts: Sequence[InputSteps], worked_to: Mapping[str | None, int]
) -> Diagnosis:
    """Explain an input that was fetched, and for which no output was sent.

    lasts: the last skipped input of each partition. A stop or a restart is the cause only if it has hit those too.
        Otherwise the application also skips records while it runs normally, as a filter does.
    """

    def is_at_stop(skipped: InputSteps) -> bool:
        return reader.app_header.was_stopped and skipped.record.offset > worked_to.get(skipped.partition.key, -1)

    fetched = [steps, *(last for last in lasts if last.deliveries)]
    if not steps.end_after_commit and (unread := _unread_state(reader, steps.deliveries[-1])):
        why = f"its process fetched the record before it had read {unread} to the end, and no output followed"
        return _of_application(why, "Load a topic up to its end offset; an empty poll or an error is not its end")
    is_interrupted = all(last.end_after_commit or _interruption(reader, last) or is_at_stop(last) for last in fetched)
    if is_interrupted and steps.end_after_commit:
        commit, end = steps.end_after_commit
        return _of_application(
            f"{reader.app_header.name_of(commit.instance)} committed past it at {seconds(commit.time_us)}, "
            f"and {'exited' if end.is_exit else 'ended'} before it had written the output",
            _COMMIT_LATER,
            commit.index,
            end.event,
        )
    if is_interrupted and (interruption := _interruption(reader, steps)):
        return _of_application(f"it fetched the record before {interruption}, and no output followed")
    if all(_came_first_after_restart(reader, last) for last in fetched):
        # It may also have skipped the record because of what an earlier process had stored.
        advice = "" if reader.calls and steps.deliveries[1:] else _FIRST_POLL
        return _of_application("a new process got the record with its first fetch, and no output followed", advice)
    if is_interrupted and steps.passing_commit:
        why = "it committed past the record, and had written no output when it was stopped at the end of the run"
    else:
        why = "it fetched the record, and no output followed" + ("" if reader.ends else "; no crash explains that")
    return _of_application(why, if_not_one_to_one(reader))


def _came_first_after_restart(reader: ApplicationReader, steps: InputSteps) -> bool:
    """Whether a record's last delivery was the first from its partition to a process that follows another."""
    delivery = steps.deliveries[-1]
    born = reader.ends.lifetime(delivery.instance, delivery.answer.index).start
    own = (read for read in steps.reads if read.instance == delivery.instance and read.answer.index >= born)
    return born > 0 and next(read for read in own if read.offsets) is delivery


def _interruption(reader: ApplicationReader, steps: InputSteps) -> str | None:
    """Return what has happened to the process that fetched a record last: its end, a rebalance, or nothing."""
    delivery = steps.deliveries[-1]
    if reader.has_ended_since(delivery.instance, delivery.answer.index):
        return "its process ended"
    groups = (group for group in reader.groups.values() if delivery.instance in group.instances)
    for event in (event for group in groups for event in group.membership if event.index > delivery.answer.index):
        is_move = isinstance(event, ev.AppAssignment) and steps.partition.key in event.partitions
        if is_move and event.time_us <= (reader.app_header.ended_us or NEVER):
            return "a rebalance"
    return None


def _unread_state(reader: ApplicationReader, delivery: PolledRecords) -> str | None:
    """Return a partition with state, such as prices, that the service had not loaded yet at this fetch."""
    app_header = reader.app_header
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
