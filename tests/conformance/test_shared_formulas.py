"""The model and the checkers share a few formulas, so no run can show a mistake in one. Kafka's classes can."""

import random
import subprocess
from pathlib import Path

import pytest

from fencepost.harness.java.distributions import java_command, kafka_artifacts
from fencepost.histories.acls import PREFIXED, covers
from fencepost.histories.group_partitions import group_partition
from fencepost.model.protocol.share_group import ShareKey

pytestmark = [pytest.mark.conformance, pytest.mark.needs("java", "maven")]
_TOPIC_ID = "xtzWWN4bTjitpL3kfd9s5g"


def kafkas_answers(questions: list[tuple[object, ...]]) -> list[str]:
    program = Path(__file__).with_name("KafkaFormulas.java")
    command = java_command(f"{kafka_artifacts('4.4.0')}/*", str(program))
    lines = "".join("\t".join(map(str, question)) + "\n" for question in questions)
    return subprocess.run(command, input=lines, capture_output=True, encoding="utf-8", check=True).stdout.split()


def test_each_coordinator_has_kafkas_partition() -> None:
    rng = random.Random(0)
    names = ["billing", "polygenelubricants", "\N{GRINNING FACE}"]  # the second has the lowest hash
    names += ["".join(rng.choices("abcxyz-_.019é", k=rng.randint(1, 30))) for _ in range(300)]
    expected = {}
    for name in names:
        for count in (1, 3, 4, 50):
            expected["group", count, name] = expected["transaction", count, name] = group_partition(name, count)
            expected["share", count, name, _TOPIC_ID, 2] = group_partition(str(ShareKey(name, _TOPIC_ID, 2)), count)
    assert kafkas_answers(list(expected)) == list(map(str, expected.values()))


def test_an_acl_covers_the_same_resources() -> None:
    names = ("*", "o", "orders", "orders-2", "payments")
    expected = {
        ("acl", kind, pattern, name): covers(pattern + suffix, name)
        for kind, suffix in (("LITERAL", ""), ("PREFIXED", PREFIXED))
        for pattern in names
        for name in names
    }
    assert kafkas_answers(list(expected)) == [str(value).lower() for value in expected.values()]
