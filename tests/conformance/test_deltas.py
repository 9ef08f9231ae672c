"""Kafka's MetadataDelta and the model's get the same records, grouped at random and with jumps to snapshots.

Nothing here aims at a flaw. The comparison with the repaired model shows which kinds of fact Kafka gets wrong.
"""

import random
import subprocess
from collections.abc import Iterator
from functools import cache
from pathlib import Path
from typing import Any, NamedTuple

import pytest
from suite.exhaustive import first_or_all

from fencepost.harness.java.distributions import java_command, kafka_artifacts
from fencepost.model.bugs.catalogue import composer_with
from fencepost.model.metadata import records
from fencepost.model.metadata.delta import MetadataChanges, MetadataDelta
from fencepost.model.metadata.image import MetadataImage

pytestmark = [pytest.mark.conformance, pytest.mark.needs("java", "maven")]
each_release = pytest.mark.parametrize("release", first_or_all(("4.4.0", "3.9.1")))

BROKER = 1
_LOGS, _DELTAS = 400, 8
_TOPICS, _USERS = ("orders", "payments"), ("admin", "billing", "carol", "dave")


class Step(NamedTuple):
    """The records of one delta. snapshot: the true image, if the node jumps to that instead of reading them."""

    records: list[Any]
    snapshot: MetadataImage | None


def next_records(rng: random.Random, image: MetadataImage) -> list[Any]:
    """Return one change that a controller could write."""
    name, replicas, value = rng.choice(_TOPICS), tuple(rng.sample((1, 2, 3), 2)), rng.choice((None, "1", "2"))
    topic_id, kind = image.topics.get(name), rng.choice(("topic", "move", "leader", "setting", "default", "user"))
    if kind == "user":
        key = rng.choice(_USERS), rng.choice(records.SCRAM_MECHANISMS)
        return [records.setting_record("user", *key, value if image.config("user", *key) else "1")]
    if kind == "default":
        return [records.ConfigRecord("broker", rng.choice(("", "1")), "log.retention.ms", value)]
    if topic_id is None:
        topic_id = str(image.next_offset + 1)
        states = (
            records.PartitionRecord(topic_id, index, replicas, replicas, (), (), replicas[0], 0, 0) for index in (0, 1)
        )
        return [records.TopicRecord(name, topic_id), *states]
    if kind == "topic":
        return [records.RemoveTopicRecord(topic_id)]
    if kind == "setting":
        return [records.ConfigRecord("topic", name, rng.choice(("retention.ms", "segment.ms")), value)]
    index = rng.randrange(2)
    if kind == "move":
        return [records.PartitionChangeRecord(topic_id, index, replicas, replicas[0], replicas)]
    return [records.PartitionChangeRecord(topic_id, index, leader=rng.choice(image.partitions[topic_id, index].isr))]


def steps_of(seed: int) -> Iterator[Step]:
    rng, image = random.Random(seed), MetadataImage()
    for _ in range(_DELTAS):
        written = []
        for _ in range(rng.choice((1, 3, 12))):
            for record in next_records(rng, image):
                image.apply(record, image.next_offset)
                written.append(record)
        if rng.random() < 0.25:
            snapshot = MetadataImage()
            snapshot.load(image.entries(), image.next_offset, 0)
            yield Step(list(records_of(snapshot)), snapshot)
        else:
            yield Step(written, None)


def records_of(image: MetadataImage) -> Iterator[Any]:
    yield from (records.TopicRecord(*topic) for topic in image.topics.items())
    yield from (records.PartitionRecord._make((*key, *state)) for key, state in image.partitions.items())
    yield from (records.setting_record(*key, value) for key, value in image.configs.items())


def line_of(record: Any) -> str:
    fields = (",".join(map(str, field)) if isinstance(field, tuple) else str(field) for field in record)
    return "\t".join((type(record).__name__, *fields))


@cache
def kafkas_facts(release: str) -> list[set[str]]:
    lines = []
    for seed in range(_LOGS):
        lines.append("reset")
        for step in steps_of(seed):
            lines += [*map(line_of, step.records), "snapshot" if step.snapshot else "apply"]
    command = java_command(f"{kafka_artifacts(release)}/*", str(Path(__file__).with_name("KafkaDeltas.java")))
    done = subprocess.run(command, input="\n".join(lines), capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    return [set(filter(None, line.split("\t"))) for line in done.stdout.splitlines()]


def models_facts(step: Step, delta: MetadataDelta) -> set[str]:
    image, changes = delta.image, MetadataChanges()
    names = dict(image.topic_names)
    if step.snapshot:
        delta.replay_snapshot(step.snapshot.entries(), step.snapshot.next_offset, 0)
    else:
        for record in step.records:
            delta.replay(record, image.next_offset)
    delta.finish(changes)
    facts = {" ".join((*key, value)) for key, value in image.configs.items()}
    facts |= {f"stop {names[topic_id]}-{index}" for topic_id, index in changes.removed_replicas}
    for key, state in image.partitions.items():
        name, leadership = f"{image.topic_names[key[0]]}-{key[1]}", " ".join(map(str, state[4:7]))
        facts.add(f"partition {name} {key[0]} {list(state.replicas)}{list(state.isr)} {leadership}")
        if ("partitions", key) in changes.keys and BROKER in state.replicas:
            facts.add(f"start {name}")
    return facts


def differences(release: str, *flaws: str) -> set[tuple[str, str, bool]]:
    """Return who alone has a fact, its kind, and whether at a snapshot. A log is followed until the images differ."""
    found, kafkas, delta_class = set(), kafkas_facts(release), composer_with(flaws, "kraft")(MetadataDelta)
    assert len(kafkas) == _LOGS * _DELTAS
    for seed in range(_LOGS):
        image = MetadataImage()
        for step, theirs in zip(steps_of(seed), kafkas[seed * _DELTAS :], strict=False):
            ours = models_facts(step, delta_class(image, BROKER))
            alone = [("kafka", fact) for fact in theirs - ours] + [("model", fact) for fact in ours - theirs]
            kinds = {(who, fact.split()[0], step.snapshot is not None) for who, fact in alone}
            found |= kinds
            if any(kind not in ("start", "stop") for _, kind, _ in kinds):
                break
    return found


#: DELETED-TOPIC-SETTINGS. The model's loader has it, and adds the settings only when the name is used again.
_KEPT_SETTINGS = ("kafka", "topic", False)


@each_release
def test_kafka_differs_from_the_repaired_model_only_by_its_flaws(release: str) -> None:
    lost_users = {("model", "user", False), ("model", "user", True)}  # SCRAM-USERS-LOST
    without_base = {("model", "stop", True), ("kafka", "start", True)}  # MOVED-IN-SNAPSHOT
    assert differences(release) == {*lost_users, *without_base, _KEPT_SETTINGS}


@each_release
def test_the_model_with_those_flaws_agrees(release: str) -> None:
    assert differences(release, "SCRAM-USERS-LOST", "MOVED-IN-SNAPSHOT") == {_KEPT_SETTINGS}
