"""Writes the lines `checked` and `not checked` of an application's result. It changes no verdict.

VALID says little if the test has covered little. So each thing that the run says nothing about gets a phrase, with the
option that would check it. Example: "what became of the records read from orders (--pipeline, --output-ids)".

The inputs are the results of the other checks: `losses` has the writes that were compared with each log, and `progress`
has how far each consumer group has come. A send whose `owner` is None was made by the setup or by a feed, not by the
application.
"""

from collections import Counter
from collections.abc import Iterator, Mapping
from itertools import chain

from fencepost.checkers.kafka.application.groups import GroupLag
from fencepost.checkers.kafka.application.logins import first_expiry_us
from fencepost.checkers.kafka.application.progress import ApplicationProgress
from fencepost.checkers.kafka.application.queries import ApplicationReader
from fencepost.checkers.kafka.application.recovery_timeout import end_of
from fencepost.checkers.kafka.guarantees.losses import Losses
from fencepost.checkers.kafka.guarantees.traffic import Partition, Send
from fencepost.histories.event import FAIL
from fencepost.histories.partition_names import topic_of
from fencepost.histories.text import flags
from fencepost.histories.text.plurals import count
from fencepost.histories.vocabulary import AppProduce

_MOST_TOPICS = 4
#: A phrase, and the names for its `{}`. It is left out if there are none.
type _Limit = tuple[str, list[str]]


def own_records(losses: Mapping[Partition, Losses]) -> Counter[str]:
    """Return how many acknowledged records of the application were compared with the log, by topic."""
    records = Counter[str]()
    for partition, partition_losses in losses.items():
        records[partition.topic] += sum(
            len(send.records) for send in partition_losses.compared if send.owner is not None
        )
    return +records


def covered_writes(losses: Mapping[Partition, Losses]) -> list[str]:
    """Return a phrase for the topics whose writes were checked, if there are any."""
    topics = [f"{topic} ({count(number, 'record')})" for topic, number in own_records(losses).items()]
    return [f"writes to {_few(topics)}"] if topics else []


def checked_groups(progress: ApplicationProgress) -> list[GroupLag]:
    """Return the consumer groups whose progress shows in their offset commits."""
    return [group_lag for group_lag in progress.group_lags if group_lag.partitions and group_lag not in progress.unseen]


def covered_groups(progress: ApplicationProgress) -> list[str]:
    """Return a phrase for the groups whose progress was checked, if there are any."""
    groups = [
        f"{group_lag.group.name} ({f'{group_lag.left:,} left' if group_lag.left else 'caught up'})"
        for group_lag in checked_groups(progress)
    ]
    return [f"progress of group {_few(groups)}"] if groups else []


def not_covered(
    reader: ApplicationReader, losses: Mapping[Partition, Losses], progress: ApplicationProgress
) -> list[str]:
    """Return a phrase for each thing that the run has not checked, for the result's line `not checked`."""
    app_header = reader.app_header
    limits = chain(_unchecked_reads(reader), _unchecked_writes(reader, losses), _other_limits(reader, losses, progress))
    phrases = [phrase.format(_few(list(dict.fromkeys(names)))) for phrase, names in limits if names]
    phrases += [f"the output of {consumer}" for consumer in reader.effects.unchecked]
    phrases += reader.effects.left_out
    if app_header.baseline is not None:
        phrases.append(f"mistakes that the runs without faults make too ({flags.VERIFY})")
    if not reader.faults:
        phrases.append(f"behaviour under faults{flags.SCHEDULE_HINT}")
    if app_header.verified is None and app_header.output_ids is None and app_header.input_ids is None:
        beyond = ", the run's directory and its dependencies" if app_header.effects else ""
        phrases.append(f"effects outside Kafka{beyond} ({flags.VERIFY})")
    return phrases


def _unchecked_reads(reader: ApplicationReader) -> Iterator[_Limit]:
    partitions = reader.finish()
    read_topics = [partition.topic for partition in partitions if any(read.offsets for read in partition.reads)]
    if reader.app_header.verified is None:
        untraced = [topic for topic in read_topics if topic not in reader.checked_inputs]
        yield f"what became of the records read from {{}} ({flags.PIPELINE}, {flags.OUTPUT_IDS})", untraced
    unfetched = []
    for partition in partitions:
        is_input = partition.topic in read_topics or all(send.owner is None for send in partition.sends)
        if is_input and partition.sends and not partition.reads:
            unfetched.append(partition.key)
    yield "records of {}, which no consumer fetched", unfetched


def _unchecked_writes(reader: ApplicationReader, losses: Mapping[Partition, Losses]) -> Iterator[_Limit]:
    written = own_records(losses)
    if reader.app_header.verified is None:
        without_input = [topic for topic in written if not reader.is_output(topic)]
        yield f"records for {{}} that were never sent ({flags.INPUT_IDS})", without_input
    if reader.faults:
        hit = {
            partition.topic
            for partition in reader.finish()
            if any(has_met_fault(reader, send) for send in partition.sends)
        }
        spared = [topic for topic in written if topic not in hit]
        yield f"writes to {{}} under a fault ({flags.A_SCHEDULE} can wait for application:producing:TOPIC)", spared


def _other_limits(
    reader: ApplicationReader, losses: Mapping[Partition, Losses], progress: ApplicationProgress
) -> Iterator[_Limit]:
    failed = {call.key for call in reader.failed_calls}
    never_failed = [name for name in reader.dependencies if name not in failed]
    yield "failures of dependency {} (--schedule dependency-down)", never_failed
    if (first_expiry_us(reader.logins) or 0) > progress.now_us:
        yield f"the expiry of {{}} ({flags.TOKEN_LIFETIME})", ["a token"]
    after_restart = [partition.topic for partition in reader.finish() if any(send.life for send in partition.sends)]
    rewritten = [
        topic for topic in after_restart if topic in reader.app_header.compacted and not reader.is_output(topic)
    ]
    yield "what a new process wrote again to {}, which is compacted", rewritten
    yield (
        "records of {} that were deleted or compacted",
        [partition.topic for partition in losses if losses[partition].unchecked],
    )
    yield "records of {} that retention deleted before their commit", list(reader.expired)
    yield "progress of group {}, which commits no offsets", [group_lag.group.name for group_lag in progress.unseen]


def without_repeated_keys(reader: ApplicationReader) -> Iterator[str]:
    """Yield the topics in which the order of a key's records was not tested, although a write was refused.

    A retry after a refusal can reorder records. That shows only if two different records have the same key, and in
    these topics none do.
    """
    refused = (answer for answer in reader.errors if isinstance(answer, AppProduce) and answer.type == FAIL)
    for topic in dict.fromkeys(topic_of(answer.key) for answer in refused):
        sends = [send for partition in reader.of_topics([topic]) for send in partition.sends]
        records = {pair for send in sends for pair in zip(reader.keys_of(send), send.records, strict=False)}
        keys = [key for key, _ in records if key is not None]
        if len(records) > 1 and len(keys) == len(set(keys)):
            yield topic


def has_met_fault(reader: ApplicationReader, send: Send) -> bool:
    """Whether a write of the application failed, came after a restart, or was under way during a fault."""
    if send.owner is None:
        return False
    if not send.is_acknowledged or send.life > 0:
        return True
    begin_us, end_us = send.sent.time_us, (send.answer or send.sent).time_us
    return any(fault.event.time_us <= end_us and begin_us <= end_of(fault, reader) for fault in reader.faults.values())


def _few(names: list[str]) -> str:
    more = len(names) - _MOST_TOPICS
    return ", ".join(names[:_MOST_TOPICS]) + (f" and {more} more" if more > 0 else "")
