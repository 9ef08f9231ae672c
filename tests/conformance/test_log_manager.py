"""Kafka's LogManager and the model's get the same random steps, and must agree after each.

They are compared by log starts, log ends, recovery points, and the broker epoch of a clean shutdown.
"""

import subprocess
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest
from model_side.log_directories import RandomSteps
from sequences.settings import LONG, jars_or_skip

from fencepost.harness.java.distributions import java_command
from fencepost.model.bugs.log_directories import BUGS

pytestmark = [pytest.mark.conformance, pytest.mark.needs("java", "maven")]
_FLAWS = tuple(bug.bug_id for bug in BUGS)
#: The others need a power loss or a replica's fetch, which are not among the steps.
_WITHIN_STEPS = "INHERITED-LOG-START", "DROPPED-DIRECTORY", "ERASED-CHECKPOINTS"
_SEEDS, _STEPS = range(1000 if LONG else 100), 80
#: On a disk, the fsyncs would take most of the time.
_MEMORY = Path("/dev/shm")


def first_difference(seed: int, flaws: tuple[str, ...], kafka: list[tuple[str, str]]) -> str | None:
    """Return the steps up to the first one after which the model is not like Kafka."""
    for position, (own, real) in enumerate(zip(RandomSteps(seed, flaws).take(_STEPS), kafka, strict=False)):
        if own != real:
            return "\n".join([f"seed {seed}", *map(" -> ".join, kafka[: position + 1]), f"the model has {own}"])
    return None


@pytest.fixture(scope="module")
def kafka() -> dict[int, list[tuple[str, str]]]:
    """By seed, each step with Kafka's answer."""
    steps = {seed: [line for line, _ in RandomSteps(seed, _FLAWS).take(_STEPS)] for seed in _SEEDS}
    jars, program = jars_or_skip("4.4.0"), Path(__file__).with_name("KafkaLogs.java")
    lines = "".join(f"{line}\n" for sequence in steps.values() for line in sequence)
    with TemporaryDirectory(dir=_MEMORY if _MEMORY.is_dir() else None) as folder:
        command = java_command(f"{jars}/*", str(program), folder)
        done = subprocess.run(command, input=lines, capture_output=True, encoding="utf-8")
    assert done.returncode == 0, done.stderr
    assert len(done.stdout.splitlines()) == lines.count("\n")
    answers = iter(done.stdout.splitlines())
    return {seed: [(line, next(answers)) for line in sequence] for seed, sequence in steps.items()}


def test_the_model_as_released_keeps_its_files_as_kafka_does(kafka: dict[int, list[tuple[str, str]]]) -> None:
    differences = [found for seed in _SEEDS if (found := first_difference(seed, _FLAWS, kafka[seed]))]
    assert not differences, f"{len(differences)} sequences differ; the shortest:\n{min(differences, key=len)}"


@pytest.mark.parametrize("repaired", _WITHIN_STEPS)
def test_kafka_has_each_flaw(kafka: dict[int, list[tuple[str, str]]], repaired: str) -> None:
    others = tuple(flaw for flaw in _FLAWS if flaw != repaired)
    assert any(first_difference(seed, others, kafka[seed]) for seed in _SEEDS)
