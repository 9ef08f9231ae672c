"""Checks that a pipeline keeps the order of the records of each key.

*NoReorderedOutput.* The outputs of one input key must be in order within their partition; one copy of each is enough,
because a restart may repeat them. One output key must also stay in one partition of its topic, because a reader has no
order across partitions. That does not hold for a null key, for dead letters, or after the topic has got a partition.
"""

from collections.abc import Iterator

from fencepost.checkers.core.notes import Note, NoteKind
from fencepost.checkers.core.observations import NEVER
from fencepost.checkers.kafka.application.pipelines import blame
from fencepost.checkers.kafka.application.pipelines.account import Account, AccountedInput
from fencepost.checkers.kafka.application.pipelines.findings import PipelineDamage, damage_to
from fencepost.checkers.kafka.application.pipelines.sides import Sides, stored_in, stored_topic
from fencepost.checkers.kafka.application.rules import KEY_ORDER
from fencepost.checkers.kafka.guarantees.damage import NAMED_RECORDS, Damage, Party, reference
from fencepost.checkers.kafka.guarantees.traffic import Stored
from fencepost.histories.text import flags
from fencepost.histories.text.plurals import count

#: The partitions of a new topic get their leaders within this time. A later one was added.
_CREATION_US = 100_000


def reordered(account: Account) -> Iterator[PipelineDamage]:
    """Yield the inputs whose outputs have overtaken others, and the keys that are spread over partitions."""
    sides, pipeline = account.sides, account.sides.pipeline
    for topic, overtakings in _overtaking(account).items():
        _, early, passed = overtakings[0]
        lead = (
            f"Its output is at offset {early.offset} of {early.send.sent.key}, and that of an earlier record "
            f"with the same key at offset {passed.offset}"
        )
        explanation = blame.reordered(sides.reader, early, passed)._replace(lead=lead)
        events = [*early.send.events, *passed.send.events]
        damage = damage_to(account, [entry for entry, *_ in overtakings], "reordered", explanation, events)
        yield PipelineDamage(KEY_ORDER, damage, [*pipeline.sources, topic])
    for topic in pipeline.sinks:
        if topic not in pipeline.dead_letters and (pairs := _spread_keys(sides, topic)):
            yield PipelineDamage(KEY_ORDER, _spread(account, topic, pairs), [*pipeline.sources, topic])


def keyless_notes(account: Account) -> list[str]:
    """Name each topic in which the outputs of one input key have no key, and are in several partitions."""
    sides, partitions = account.sides, dict[tuple[str, str], set[str | None]]()
    for _, _, key, outputs in _keyed(account):
        if sides.key_of(outputs[0]) is None and (topic := stored_topic(outputs[0])) not in sides.pipeline.dead_letters:
            partitions.setdefault((topic, key), set()).add(outputs[0].send.sent.key)
    return [
        Note.of(
            NoteKind.KEYLESS,
            topic,
            f"the records of {topic} have no key, so those of one input key are in several partitions, "
            "without an order",
        )
        for topic in dict.fromkeys(topic for (topic, _), used in partitions.items() if len(used) > 1)
    ]


def _keyed(account: Account) -> Iterator[tuple[AccountedInput, Stored, str, list[Stored]]]:
    """Yield (entry, input record, key, outputs in Kafka) for each input whose order within its key is checked.

    An input whose key is also its id is left out, because no other input has that key. So are the inputs of share
    groups, which promise no order.
    """
    sides = account.sides
    for entry in account.entries:
        name, record = entry.name, entry.record
        outputs = list(filter(None, sides.outputs.get(name, ())))
        if record is None or not outputs or name in sides.doubtful or name in sides.exempt:
            continue
        if account.position_at(record).shares:  # a share group promises no order
            continue
        if record == sides.inputs[name][0] and (key := sides.key_of(record)) is not None and key != name:
            yield entry, record, key, outputs


def _overtaking(account: Account) -> dict[str, list[tuple[AccountedInput, Stored, Stored]]]:
    """Return by output topic each reordered input, its output, and the output that it has overtaken."""
    # A lane is (input partition, key, output partition). Lane -> its last output that was in order.
    last: dict[tuple[object, ...], Stored] = {}
    late: dict[str, list[tuple[AccountedInput, Stored, Stored]]] = {}
    for entry, record, key, copies in _keyed(account):
        sink = copies[0].send.sent.key
        lane = (record.send.sent.key, key, sink)
        later = [
            copy
            for copy in copies
            if copy.send.sent.key == sink and (lane not in last or copy.offset > last[lane].offset)
        ]
        if later:
            last[lane] = later[0]
        else:
            late.setdefault(stored_topic(copies[0]), []).append((entry, copies[0], last[lane]))
    return late


def _spread_keys(sides: Sides, topic: str) -> list[tuple[Stored, Stored]]:
    """Return two example records for each key that is in several partitions of a topic."""
    reader = sides.reader
    born = [partition.leaders[0] for partition in reader.finish() if partition.topic == topic and partition.leaders]
    created_us = min((first_leader.time_us for first_leader in born), default=0)
    grown = min(
        (first_leader.index for first_leader in born if first_leader.time_us > created_us + _CREATION_US), default=NEVER
    )
    firsts: dict[str, Stored] = {}
    pairs: dict[str, tuple[Stored, Stored]] = {}
    for record in stored_in(reader, [topic]):
        is_checked = record.send.owner is not None and sides.id_of(record) not in sides.exempt
        if is_checked and record.send.sent.index < grown and (key := sides.key_of(record)) is not None:
            first = firsts.setdefault(key, record)
            if first.send.sent.key != record.send.sent.key:
                pairs.setdefault(key, (first, record))
    return list(pairs.values())


def _spread(account: Account, topic: str, pairs: list[tuple[Stored, Stored]]) -> Damage:
    first, other = pairs[0]
    service = account.sides.reader.app_header.of_services([first.send.owner, other.send.owner])
    return Damage(
        f"The pipeline{service} wrote {count(len(pairs), 'key')} to several partitions of {topic}, the first at offset "
        f"{first.offset} of {first.send.sent.key} and at offset {other.offset} of {other.send.sent.key}",
        Party.APPLICATION.blamed(
            "a reader has no order across partitions",
            f"Choose the partition by the key, or accept this with {flags.allow('reordering', topic)}",
        ),
        account.end,
        [*first.send.events, *other.send.events],
        records=[reference(first.send, first.place) for first, _ in pairs[:NAMED_RECORDS]],
    )
