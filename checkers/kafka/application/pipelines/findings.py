"""Turns the outcomes of a pipeline's inputs into findings: skipped, aborted and repeated input."""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from fencepost.checkers.core.details import NO_DETAILS, Details
from fencepost.checkers.core.outcomes import Outcome
from fencepost.checkers.core.rule import Rule
from fencepost.checkers.kafka.application.identities import change_of_group
from fencepost.checkers.kafka.application.input_steps import InputSteps
from fencepost.checkers.kafka.application.pipelines import blame, losses, share_groups
from fencepost.checkers.kafka.application.pipelines.account import Account, AccountedInput
from fencepost.checkers.kafka.application.pipelines.members import MixedGroup
from fencepost.checkers.kafka.application.pipelines.sides import IDS, stored_topic
from fencepost.checkers.kafka.application.rules import (
    ABORTED,
    CONSUMER_PROGRESS,
    EARLY_ACCEPT,
    PRODUCER_PROGRESS,
    REPEATED,
    SKIPPED,
)
from fencepost.checkers.kafka.application.stopping import ONLY_AT_THE_STOP
from fencepost.checkers.kafka.guarantees.damage import NAMED_RECORDS, Blame, Damage, Party, reference
from fencepost.checkers.kafka.guarantees.traffic import Stored
from fencepost.histories.partition_names import topic_of
from fencepost.histories.text import flags
from fencepost.histories.text.plurals import count
from fencepost.histories.vocabulary import AppFetch


class PipelineDamage(NamedTuple):
    """A finding about a pipeline's output, with the rule that it breaks.

    topics: the topics involved. `--allow KIND:TOPIC` for any of them accepts the finding.
    is_unexplained: the finding is about duplicates that no crash or error explains.
    """

    rule: Rule
    damage: Damage
    topics: Sequence[str]
    is_unexplained: bool = False


def findings_in(account: Account, mixed_groups: Sequence[MixedGroup] = ()) -> Iterator[PipelineDamage]:
    """Yield the skipped, aborted and repeated inputs."""
    sides, pipeline = account.sides, account.sides.pipeline
    allowed = [entry for entry in account.having(Outcome.DROPPED) if entry.is_unexplained]
    if skipped := account.having(Outcome.SKIPPED) or allowed:
        inputs = [(entry.name, entry.record) for entry in skipped]
        topics = pipeline.outputs if account.is_traced else []
        explanation, events = (
            losses.lost_output(sides.reader, skipped[0].name, topics)
            or share_groups.why_skipped(account, skipped[0].record)
            or _lost_with_group(account, skipped[0].record)
            or losses.why_skipped(sides.reader, inputs, topics, pipeline.instances, account.worked_to)
        )
        if sides.keeps_last:
            explanation = _why_stale(account, skipped[0], explanation)
        explanation = next((group.blame for group in mixed_groups if group.explains(account)), explanation)
        yield PipelineDamage(
            SKIPPED, damage_to(account, skipped, "skipped", explanation, events), pipeline.sources + pipeline.sinks
        )
    if overdue := account.overdue:
        damage = damage_to(account, overdue, "made no progress with", ONLY_AT_THE_STOP, (), " within the time limit")
        yield PipelineDamage(
            CONSUMER_PROGRESS if pipeline.sources else PRODUCER_PROGRESS, damage, pipeline.sources + pipeline.sinks
        )
    if early := share_groups.accepts_of(account).early:
        explanation = Party.APPLICATION.blamed("a crash in between would lose the output", share_groups.ACCEPT_LATER)
        events = (
            early[0][1].index,
            *(index for output in early[0][0].outputs if output for index in output.send.events),
        )
        damage = damage_to(
            account, [entry for entry, _ in early], "accepted", explanation, events, " before the output was durable"
        )
        yield PipelineDamage(EARLY_ACCEPT, damage, pipeline.sources + pipeline.sinks)
    if sides.aborted and account.is_traced:
        yield PipelineDamage(ABORTED, _processed_aborted(account), pipeline.sources)
    alike: dict[tuple[str, bool], list[AccountedInput]] = {}
    for entry in account.having(Outcome.REPEATED):
        alike.setdefault((entry.topic, entry.is_unexplained), []).append(entry)
    for (topic, is_unexplained), entries in alike.items():
        yield PipelineDamage(REPEATED, _repeated(account, entries), [*pipeline.sources, topic], is_unexplained)


def _lost_with_group(account: Account, record: Stored | None) -> tuple[Blame, tuple[int, ...]] | None:
    """Explain an input that was lost because a restart changed the `group.id`."""
    reader = account.sides.reader
    if record is None or not (
        change := change_of_group(reader, stored_topic(record), account.sides.pipeline.instances)
    ):
        return None
    reads = account.position_at(record).deliveries(record.offset)
    is_fetched_again = any(not reader.has_ended_since(read.instance, read.answer.index) for read in reads)
    commits = reader.partition_of(record).commits.get(change.old.key, ())
    if is_fetched_again or any(commit.offset > record.offset for commit in commits):
        return None
    return change.blame, (change.new.index,)


def _why_stale(account: Account, entry: AccountedInput, general: Blame) -> Blame:
    """Explain why a table or file lacks the latest input of a key. `general` explains any missing output."""
    sides, record = account.sides, entry.record
    lead = "That place keeps the last input of each key, and did not have this one"
    if record is None or sides.reader.ends or sides.reader.faults:
        return general._replace(lead=lead)
    earlier = (other.record for other in account.entries if other.record and other.record.offset < record.offset)
    stamps = {other.send.stamps[other.place] for other in earlier if sides.key_of(other) == sides.key_of(record)}
    if record.send.stamps[record.place] not in stamps:
        return Party.APPLICATION.blamed("it fetched the record, and kept no trace of it")._replace(lead=lead)
    return Party.APPLICATION.blamed(
        "it did not keep the later of two records with the same key and the same timestamp",
        "Apply the records of a key in the order of their offsets",
    )._replace(lead=lead)


def damage_to(
    account: Account,
    entries: Sequence[AccountedInput],
    verb: str,
    explanation: Blame,
    events: Sequence[int],
    how: str = "",
) -> Damage:
    """Describe a finding about these inputs. `events` are the indexes of further events to show."""
    sides, record = account.sides, entries[0].record
    where = "" if record is None else f", the first at offset {record.offset} of {record.send.sent.key}"
    writers = (send.owner for partition in sides.reader.of_topics(sides.pipeline.sinks) for send in partition.sends)
    # With an outbox, another service than the writer has taken the request.
    service = (
        ""
        if entries[0].name in sides.accepted
        else sides.reader.app_header.of_services(sides.pipeline.instances if sides.pipeline.place else writers)
    )
    cause = sides.reader.flaw_behind(entry.name for entry in entries)
    return Damage(
        f"{_subject(account, service)} {verb} {count(len(entries), 'record')} of {sides.source}{how}{where}",
        Party.PROTOCOL.blamed() if cause.is_flaw else explanation,
        account.end,
        (*(() if record is None else record.send.events), *events),
        cause=cause,
        records=[
            entry.name if entry.record is None else reference(entry.record.send, entry.record.place)
            for entry in entries[:NAMED_RECORDS]
        ],
        details=NO_DETAILS if record is None else about_input(record),
    )


def _subject(account: Account, service: str = "") -> str:
    sides = account.sides
    return f"The pipeline{service} to {sides.sink}" if sides.sink != IDS else f"According to {IDS}, the pipeline"


def about_input(record: Stored) -> Details:
    """Return the details with which a finding points to an input record."""
    partition = str(record.send.sent.key)
    return Details(keys=(partition,), input=(partition, record.offset))


def _repeated(account: Account, entries: Sequence[AccountedInput]) -> Damage:
    first, inputs = entries[0], account.sides.inputs
    written = sorted(filter(None, first.outputs), key=lambda record: record.send.number)
    is_each = account.sides.reader.app_header.expect == "each" and account.sides.most == 1
    # With a baseline or a fan-out, the first two outputs may both be due.
    copies = [written[0], written[1 if is_each else -1]] if written[1:] else []
    steps = first.record and InputSteps(account.sides.reader, first.record, account.sides.pipeline.instances)
    explanation = blame.repeated(account.sides.reader, steps, copies, first.topic.removeprefix(IDS))
    position = first.record and account.position_at(first.record)
    if first.record and position and position.shares and position.deliveries(first.record.offset)[1:]:
        explanation = Party.APPLICATION.blamed(
            "the record was delivered again, because its lock had ended before it was accepted",
            "A share group delivers at least once; "
            f"make the work idempotent, or accept this with {flags.allow('duplicates')}",
        )
    elif first.record and (
        change := change_of_group(account.sides.reader, stored_topic(first.record), account.sides.pipeline.instances)
    ):
        explanation = change.blame
    elif first.is_unexplained and first.record and _was_handed_over(account, first.record):
        explanation = Party.APPLICATION.blamed(
            "the record was delivered again after a rebalance, without a crash or error",
            "When a partition is revoked, commit the work that is done and discard the rest",
        )
    most = max(len(entry.outputs) - len(inputs[entry.name]) + 1 for entry in entries)
    how = (" twice" if most == 2 else f" up to {most:,} times") if is_each else " more often than without faults"
    return damage_to(
        account, entries, "processed", explanation, [index for copy in copies for index in copy.send.events], how
    )


def _was_handed_over(account: Account, record: Stored) -> bool:
    fetches = [read.answer.index for read in account.position_at(record).deliveries(record.offset)]
    changes = (event.index for group in account.sides.reader.groups.values() for event in group.membership)
    return bool(fetches) and any(fetches[0] < index < fetches[-1] for index in changes)


def _processed_aborted(account: Account) -> Damage:
    sides, first = account.sides, account.sides.aborted[0]
    reads = (read for partition in sides.reader.of_topics([stored_topic(first)]) for read in partition.reads)
    if any(topic_of(key) == stored_topic(first) for key in sides.reader.shared):
        advice = "Set the group's share.isolation.level=read_committed"
        explanation = Party.SETTING.blamed("its share group reads uncommitted records", advice)
    elif all(read.answer.read_committed for read in reads if isinstance(read.answer, AppFetch)):
        explanation = Party.APPLICATION_OR_LIBRARY.blamed(
            "the broker had marked the transaction as aborted", "Use a release of the client that drops such records"
        )
    else:
        explanation = Party.SETTING.blamed(
            "its consumer reads uncommitted records", "Set isolation.level=read_committed"
        )
    return Damage(
        f"{_subject(account)} processed {count(len(sides.aborted), 'aborted record')} of {sides.source}, "
        f"the first at offset {first.offset} of {first.send.sent.key}",
        explanation,
        account.end,
        first.send.events,
        records=[reference(record.send, record.place) for record in sides.aborted[:NAMED_RECORDS]],
        details=about_input(first),
    )
