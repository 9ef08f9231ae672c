"""The output of `kafka-topics --describe`, from Kafka 0.8 to 4.x, also with its tabs turned into spaces.

Save the output of `kafka-topics --describe`. If it shows only some of a topic's partitions, no `--must-survive` passes.
The real replicas of `__consumer_offsets` override `offsets.topic.replication.factor`. A partition with
`Removing Replicas` is assessed as it is, and as it will be.
"""

import re
from dataclasses import dataclass, field

from fencepost.harness.options.cluster_files.described.description import topic_settings
from fencepost.harness.options.cluster_files.described.facts import Fact, FactName, assumed, shown, without_source
from fencepost.harness.options.cluster_files.described.topics import DescribedTopic, Partition, usual_replicas
from fencepost.model.configuration.cluster.unmodelled import OBSERVERS
from fencepost.model.configuration.properties_file import Property, PropertyError

_START = re.compile(
    r"^[^\S\n]*Topic:[^\S\n]*[\w.-]+[^\S\n]+(?:TopicId|PartitionCount|Partition):", re.IGNORECASE | re.MULTILINE
)
_LABELS = (
    "TopicId|Topic|PartitionCount|ReplicationFactor|Configs|Partition|Leader|Adding Replicas|Removing Replicas"
    "|Replicas|Isr|Offline|LastKnownElr|Elr|Observers|LiveObservers|MarkedForDeletion"
)
_LABEL = re.compile(rf"(?:^|\s)({_LABELS}):", re.IGNORECASE)
_NUMBER = re.compile(r"\d{1,10}", re.ASCII)
#: A comma begins a new setting only before `name=`: values such as `compact,delete` have commas, too.
_SETTING = re.compile(r"(?:^|,)\s*([A-Za-z][\w.-]*)=")


@dataclass(slots=True)
class _Seen:
    """The lines of one topic so far.

    fields: the fields of its first line.
    """

    origin: str
    fields: dict[str, str] = field(default_factory=dict)
    partitions: dict[int, Partition] = field(default_factory=dict)
    has_observers: bool = False


def is_described(text: str) -> bool:
    """Return whether any line of the text is output of `kafka-topics --describe`."""
    return _START.search(text) is not None


def read_described_topics(text: str, source: str, notes: list[str]) -> list[DescribedTopic]:
    """The topics of the text. Other lines, such as the command and warnings, are skipped.

    notes: gets a line if the output is not complete. Raises PropertyError for a line that is cut off or wrong.
    """
    seen: dict[str, _Seen] = {}
    for number, line in _joined_lines(text):
        origin = f"{source} line {number}"
        fields = _fields(line)
        if not fields.get("topic") or not fields.keys() & {"partition", "partitioncount"}:
            raise PropertyError(f"{origin}: this line is cut off; save the output of kafka-topics --describe again")
        topic = seen.setdefault(fields["topic"], _Seen(origin))
        if "partition" in fields:
            partition = _partition(fields, origin)
            topic.partitions[partition.number] = partition
            topic.has_observers |= bool(_NUMBER.match(fields.get("observers", "")))
        else:
            topic.origin, topic.fields = origin, fields
    topics = [
        _topic(name, described)
        for name, described in seen.items()
        if described.fields.get("markedfordeletion") != "true"
    ]
    partial = [topic.name for topic in topics if len(topic.placement) != topic.partitions]
    if partial:
        notes.append(
            f"{source}: lines are missing for {len(partial)} of {len(topics)} topics, first {partial[0]}; "
            "partitions and settings that are not shown are not checked"
        )
    return topics


def reassignment_facts(text: str, source: str) -> list[Fact]:
    """Return whether the output can be trusted to show every running reassignment, as a list of at most one fact.

    `advise` needs this because a reassignment can leave a partition with fewer replicas. The fact is open
    (`without_source`) if a partition seems to move to an unknown target, `assumed` for an old tool, and otherwise
    `shown`. Call this after `read_described_topics` has checked the text.
    """
    name, factor = FactName.NO_REASSIGNMENT, None
    for number, line in _joined_lines(text):
        fields, origin = _fields(line), f"{source} line {number}"
        if "partition" not in fields:
            factor = fields.get("replicationfactor")
            continue
        # The tool takes the factor from the first partition, without the replicas that are being added.
        has_more = factor is not None and factor.isdecimal() and len(_numbers(fields, "Replicas", origin)) > int(factor)
        if "removing replicas" not in fields and ("adding replicas" in fields or has_more):
            finding = f"{fields['topic']} seems to be moving, but Removing Replicas is missing"
            return [without_source(name, finding, origin, "save the whole output of kafka-topics --describe")]
        factor = None
    # Old releases print no space after the colon.
    if re.search(r"PartitionCount:\d", text):
        return [assumed(name, "no replicas are moving; this old kafka-topics would not show it", source)]
    return [shown(name, "kafka-topics shows no replicas that are being removed", source)] if is_described(text) else []


def _fields(line: str) -> dict[str, str]:
    """Split "Topic: orders  Isr: 1,2" into {"topic": "orders", "isr": "1,2"}."""
    parts = _LABEL.split(line)
    return {label.lower(): value.strip() for label, value in zip(parts[1::2], parts[2::2], strict=True)}


def _joined_lines(text: str) -> list[tuple[int, str]]:
    """Return the lines that begin with `Topic:`, rejoined if a terminal or an editor wrapped them."""
    lines: list[tuple[int, str]] = []
    is_open = False
    for number, raw in enumerate(text.replace("\xa0", " ").split("\n"), 1):
        line = raw.strip()
        if line.lower().startswith("topic:"):
            lines.append((number, line))
            is_open = True
        elif is_open and (_LABEL.match(line) or re.fullmatch(r"[\w.,=*:-]+(\s+\w+:.*)?", line)):
            first_number, so_far = lines[-1]
            is_in_a_word = "=" in so_far.rsplit(maxsplit=1)[-1] and not _LABEL.match(line)  # as in a long `Configs`
            lines[-1] = first_number, so_far + ("" if is_in_a_word else " ") + line
        else:
            is_open = False
    return lines


def _numbers(fields: dict[str, str], label: str, origin: str, low: int = 0, high: int = 1000) -> tuple[int, ...]:
    """Return the numbers in a field. Raises PropertyError unless there are `low` to `high` of them."""
    words = fields.get(label.lower(), "?").replace(",", " ").split()
    if not low <= len(words) <= high or not all(map(_NUMBER.fullmatch, words)):
        raise PropertyError(
            f"{origin}: {label} is missing or is no number; save the output of kafka-topics --describe again"
        )
    return tuple(map(int, words))


def _number(fields: dict[str, str], label: str, origin: str) -> int:
    return _numbers(fields, label, origin, low=1, high=1)[0]


def _partition(fields: dict[str, str], origin: str) -> Partition:
    adding, removing = (
        _numbers(fields, label, origin) if label.lower() in fields else ()
        for label in ("Adding Replicas", "Removing Replicas")
    )
    isr, is_offline = _numbers(fields, "Isr", origin), fields.get("leader", "").lower() in ("none", "-1")
    return Partition(
        _number(fields, "Partition", origin),
        _numbers(fields, "Replicas", origin, low=1),
        isr,
        None if is_offline else _number(fields, "Leader", origin),
    ).reassigning(adding, removing)


def _topic(name: str, seen: _Seen) -> DescribedTopic:
    """Build a topic from its lines of output.

    The tool takes ReplicationFactor from the first partition, so it counts only if partitions are not all shown.
    """
    placement = tuple(seen.partitions[number] for number in sorted(seen.partitions))
    observers = ((OBSERVERS, "true"),) if seen.has_observers else ()
    if not seen.fields:
        return DescribedTopic(name, None, usual_replicas(placement), observers, placement, seen.origin)
    partitions = _number(seen.fields, "PartitionCount", seen.origin)
    stated = _number(seen.fields, "ReplicationFactor", seen.origin)
    replicas = usual_replicas(placement) if len(placement) == partitions else stated
    if not replicas:
        raise PropertyError(f"{seen.origin}: ReplicationFactor must be at least 1")
    listed = listed_settings(seen.fields.get("configs", ""), seen.origin)
    return DescribedTopic(
        name, partitions, replicas, (*observers, *topic_settings(listed)), placement, seen.origin, other_settings=listed
    )


def listed_settings(text: str, origin: str) -> list[Property]:
    """The properties of a list `name=value,name=value`."""
    parts = _SETTING.split(text)
    return [
        Property(name.lower(), value.strip(" ,"), origin) for name, value in zip(parts[1::2], parts[2::2], strict=True)
    ]
