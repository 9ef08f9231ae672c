"""Words the lines `checked` and `not checked` of an application's result. It changes no verdict.

VALID says little if the test has covered little. So each thing that the run says nothing about gets a phrase, with the
option that would check it. Example: "what became of the records read from orders (--pipeline, --output-ids)".

The inputs are the results of the other checks: `losses` has the writes that were compared with each log, and `progress`
has how far each consumer group has come. A send whose `owner` is None was made by the setup or by a feed, not by the
application.
"""

from collections import Counter
from collections.abc import Mapping

from fencepost.checkers.kafka.application.groups import Standing
from fencepost.checkers.kafka.application.progress import Progress, end_of
from fencepost.checkers.kafka.application.requests import ApplicationReader
from fencepost.checkers.kafka.guarantees.losses import Losses
from fencepost.checkers.kafka.guarantees.traffic import Partition, Send
from fencepost.histories.plurals import count

_MOST_TOPICS = 4


def own_records(losses: Mapping[Partition, Losses]) -> Counter[str]:
    """Return how many acknowledged records of the application were compared with the log, by topic."""
    records = Counter[str]()
    for partition, found in losses.items():
        records[partition.topic] += sum(len(send.records) for send in found.compared if send.owner is not None)
    return +records


def covered_writes(losses: Mapping[Partition, Losses]) -> list[str]:
    """Return a phrase for the topics whose writes were checked, if there are any."""
    topics = [f"{topic} ({count(number, 'record')})" for topic, number in own_records(losses).items()]
    return [f"writes to {_few(topics)}"] if topics else []


def checked_groups(progress: Progress) -> list[Standing]:
    """Return the groups whose progress can be seen."""
    return [one for one in progress.standings if one.partitions and one not in progress.unseen]


def covered_groups(progress: Progress) -> list[str]:
    """Return a phrase for the groups whose progress was checked, if there are any."""
    groups = [
        f"{one.group.name} ({f'{one.left:,} left' if one.left else 'caught up'})" for one in checked_groups(progress)
    ]
    return [f"progress of group {_few(groups)}"] if groups else []


def not_covered(reader: ApplicationReader, losses: Mapping[Partition, Losses], progress: Progress) -> list[str]:
    """Return what the run says nothing about."""
    facts, partitions = reader.facts, reader.finish()
    inputs = {topic for sources, _ in facts.topics for topic in sources}
    outputs = {topic for _, sinks in facts.topics for topic in sinks}
    read = [each.topic for each in partitions if any(one.offsets for one in each.reads)]
    written = list(own_records(losses))
    hit = {each.topic for each in partitions if any(has_met_fault(reader, send) for send in each.sends)}
    phrases = [
        (
            "what became of the records read from {} (--pipeline, --output-ids)",
            [topic for topic in read if topic not in inputs and facts.verified is None],
        ),
        (
            "records of {}, which no consumer fetched",
            [
                each.key
                for each in partitions
                if each.sends
                and not each.reads
                and (each.topic in read or all(send.owner is None for send in each.sends))
            ],
        ),
        (
            "records for {} that were never sent (--input-ids)",
            [topic for topic in written if topic not in outputs and facts.verified is None],
        ),
        (
            "writes to {} under a fault (a --schedule file can wait for application:producing:TOPIC)",
            [topic for topic in written if topic not in hit and reader.faults],
        ),
        (
            "failures of dependency {} (--schedule dependency-down)",
            [name for name in reader.dependencies if all(one.key != name for one in reader.failed_calls)],
        ),
        (
            "what a new process wrote again to {}, which is compacted",
            [
                each.topic
                for each in partitions
                if each.topic in facts.compacted and each.topic not in outputs and any(one.life for one in each.sends)
            ],
        ),
        ("records of {} that were deleted or compacted", [each.topic for each in losses if losses[each].unchecked]),
        ("records of {} that retention deleted before their commit", list(reader.expired)),
        ("progress of group {}, which commits no offsets", [one.group.name for one in progress.unseen]),
    ]
    found = [phrase.format(_few(list(dict.fromkeys(names)))) for phrase, names in phrases if names]
    if facts.baseline is not None:
        found.append("mistakes that the runs without faults make too (--verify)")
    if not reader.faults:
        found.append("behaviour under faults (--schedule)")
    if facts.verified is None and facts.output_ids is None and facts.input_ids is None:
        found.append("effects outside Kafka (--verify)")
    return found


def has_met_fault(reader: ApplicationReader, send: Send) -> bool:
    """Whether a write of the application failed, came after a restart, or was under way during a fault."""
    end_us = (send.answer or send.sent).time_us
    return send.owner is not None and (
        not send.is_acknowledged
        or send.life > 0
        or any(
            one.event.time_us <= end_us and send.sent.time_us <= end_of(one, reader) for one in reader.faults.values()
        )
    )


def _few(names: list[str]) -> str:
    more = len(names) - _MOST_TOPICS
    return ", ".join(names[:_MOST_TOPICS]) + (f" and {more} more" if more > 0 else "")
