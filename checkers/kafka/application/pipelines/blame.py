"""Says who is at fault if a pipeline has repeated or reordered a record, and what to change.

It does not decide whether there is a violation. It only explains one, from the requests that the application sent. The
answer is a `Blame`: a party (the application, its client library or a setting), the evidence, and advice.

A `Stored` is a record in a topic, with the `send` that wrote it: one attempt to produce a batch. A send's `owner` is
the instance that made it. A *delivery* is a fetch response that had the record.
"""

from collections.abc import Sequence

from fencepost.checkers.kafka.application.input_steps import InputSteps
from fencepost.checkers.kafka.application.queries import ApplicationReader
from fencepost.checkers.kafka.guarantees.damage import Blame, Party
from fencepost.checkers.kafka.guarantees.traffic import PolledRecords, Send, Stored
from fencepost.histories import vocabulary as ev
from fencepost.histories.text import flags
from fencepost.histories.text.durations import seconds


def if_not_one_to_one(reader: ApplicationReader) -> str:
    """Return the advice for a pipeline that may be meant to filter or to fan out, if that can be."""
    if reader.has_tokens_as_ids:
        if reader.faults:  # the same input had its usual effects without them
            return ""
        return 'If it is meant to filter or to fan out, state its effects-per-input, such as "0-1" or 2'
    is_one_to_one = reader.app_header.expect == "each"
    return f"If it is meant to filter or to fan out, use {flags.expect('baseline')}" if is_one_to_one else ""


def repeated(reader: ApplicationReader, steps: InputSteps | None, outputs: Sequence[Stored], topic: str) -> Blame:
    """Explain why an input has two outputs.

    steps: those of the input; None if it is not in Kafka, such as a row of an outbox.
    outputs: the two outputs; empty if they are not in Kafka, such as rows of a database.
    """
    allow = f"accept this with {flags.allow('duplicates', topic)}"
    if not outputs:
        return _repeated_effect(reader, steps, allow)
    first, other = (output.send for output in outputs)
    is_reread = steps is not None and _was_read_again(reader, steps.deliveries, first, other)
    # A library's retry keeps the record's timestamp. The application's own gets a new one.
    is_restamped = first.stamps[outputs[0].place] != other.stamps[outputs[1].place]
    is_same = outputs[0].record == outputs[1].record and reader.is_same_process(first, other)
    if is_same and not first.is_acknowledged and not is_restamped:
        if first.is_idempotent:
            return Party.LIBRARY.blamed("the producer is idempotent, but its retry was appended too")
        return Party.SETTING.blamed(
            "the producer retried its output without idempotence", "Set enable.idempotence=true"
        )
    if steps is None and reader.has_ended_since(first.owner, first.sent.index, other.sent.index):
        return Party.APPLICATION.blamed(
            "it ended after sending the record, and sent it again after its restart",
            f"An outbox cannot avoid that; {allow}",
        )
    if first.owner != other.owner and (steps is None or not reader.groups):
        return Party.APPLICATION.blamed(
            "two instances each wrote an output for it",
            "Let only one instance take each input, as with a consumer group or a lock on an outbox's rows",
        )
    if is_same and not first.is_acknowledged and not is_reread:
        return Party.APPLICATION.blamed(
            "it sent its output again after an error, but the first was written",
            "Leave retries to an idempotent producer",
        )
    if steps is None or not is_reread:
        return Party.APPLICATION.blamed(f"{_read_once(steps)}it wrote two outputs", if_not_one_to_one(reader))
    fetches = (read.asked.index for read in steps.deliveries if read.answer.index < other.sent.index)
    if steps.passed_at < max(fetches, default=0):
        return Party.APPLICATION.blamed("it fetched the record again, although its group had committed past it")
    if first.is_transactional and other.is_transactional:
        return Party.APPLICATION.blamed(
            "two committed transactions have the output",
            "Commit the offsets only in the transaction that has their output, with the consumer's group metadata",
        )
    return Party.APPLICATION.blamed(
        "the output was written, but its offset was not committed before the record was delivered again",
        f"Write both in one transaction, or {allow}",
    )


def _repeated_effect(reader: ApplicationReader, steps: InputSteps | None, allow: str) -> Blame:
    """Explain an effect outside Kafka that happened twice, such as a row in a database."""
    if steps and len(steps.deliveries) > 1:
        evidence = "the record was delivered again, and its effect was repeated"
        return Party.APPLICATION.blamed(evidence, f"Make the effect idempotent, or {allow}")
    failed_calls = steps.failed_calls if steps else []
    for call in failed_calls:
        if isinstance(call, ev.DependencyAnswer):
            evidence = f"{call_words(reader, call)}, but the call had taken effect"
            return Party.APPLICATION.blamed(evidence, f"Make the retry idempotent, or {allow}")
    return Party.APPLICATION.blamed(f"{_read_once(steps)}its id is there twice", f"Write it once, or {allow}")


def _read_once(steps: InputSteps | None) -> str:
    return "it read the record once, and " if steps and len(steps.deliveries) == 1 else ""


def _was_read_again(reader: ApplicationReader, deliveries: Sequence[PolledRecords], first: Send, second: Send) -> bool:
    """Whether another delivery of the input can have caused the second output."""
    if len(deliveries) < 2:
        return False
    is_other_process = not reader.is_same_process(first, second)
    return is_other_process or any(first.sent.index < read.answer.index < second.sent.index for read in deliveries)


def reordered(reader: ApplicationReader, early: Stored, passed: Stored) -> Blame:
    """Explain why the output `early` has overtaken the output `passed` of an earlier input."""
    first = next(send for send in reader.partition_of(passed).sends if passed.record in send.records)
    if first.number < early.send.number and not first.is_idempotent:
        return Party.SETTING.blamed(
            "without idempotence, a failed batch was retried after a later one", "Set enable.idempotence=true"
        )
    if early.send.owner != passed.send.owner:
        return Party.APPLICATION.blamed(
            "two instances wrote the outputs of one key", "Finish or drop the work of a partition when it is revoked"
        )
    return Party.APPLICATION.blamed("it sent them in that order", "Process the records of one key one after another")


def call_words(reader: ApplicationReader, call: ev.DependencyStep) -> str:
    """Say how and when a call to a dependency has failed."""
    who, when = reader.app_header.name_of(call.instance), seconds(call.time_us)
    if isinstance(call, ev.DependencyAnswer):
        return f"an answer of {call.key} to {who} was {'lost' if call.cut else 'delayed'} at {when}"
    if isinstance(call, ev.DependencyCall) and call.rejection:
        return f"a call of {who} to {call.key} got the {call.protocol} error {call.rejection} at {when}"
    return f"a call of {who} to {call.key} failed at {when}"
