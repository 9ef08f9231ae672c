"""Patches of Kafka 4.3.0 on whole Kafka in virtual time."""

import json
import re
from collections.abc import Iterator
from pathlib import Path

import pytest
from mistakes.kafka_patches import build
from programs.java_debugger import debugged
from suite.command_line import Command, in_process
from suite.documents import DOCS, assert_as_shown, examples

from docs.transcripts import follow
from fencepost.checkers.core.plugin_claims import plugin_claims
from fencepost.harness.engines.kafka import jvms
from fencepost.harness.engines.kafka.exceptions import logged_exceptions, new_exceptions
from fencepost.harness.engines.kafka.jvm.trace import first_difference
from fencepost.harness.java.kafka_code.coverage.changes import ChangedCode
from fencepost.harness.java.kafka_code.coverage.hits import Place
from fencepost.histories.header import Header

needs_java = pytest.mark.needs("java", "maven")
REAL = "real", "kafka", "--virtual-time"
PATCH = *REAL, "--kafka-code=classes", "--kafka-version=4.3.0", "--schedule=KAFKA-20734", "--json"
CACHE = "KRaftMetadataCache"
REPAIR = (
    (CACHE, 429, "flatMap", "map"),
    (CACHE, 430, ".+", ".flatMap(broker -> broker.node(listenerName.value())).orElse(Node.noNode()));"),
)
REFACTORING = CACHE, 426, "currentImage", "java.util.Objects.requireNonNull(currentImage)"


@pytest.fixture
def fencepost(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], tmp_path: Path) -> Iterator[Command]:
    monkeypatch.chdir(tmp_path)
    yield in_process(monkeypatch, capsys)
    jvms.close_kept_jvm()


def test_traces_differ_at_their_first_different_line_or_where_one_ends() -> None:
    sent, written = "5\t1\tSENT\t2\t0\t9\t255\t0\t0", "7\t2\tWRITTEN\ta.log\t40\t1\t0\t0\t0"
    assert first_difference([sent, written], [sent, written]) is None
    own, other = first_difference([sent], [written]).outputs
    assert own.words == "node 1 sent 9 bytes (checksum 000000ff) to node 2"
    assert other.words == "node 2 wrote 1 byte (checksum 00000000) to a.log, at position 40"
    assert first_difference([sent], [sent, written]).outputs == (None, other)


@pytest.mark.parametrize(
    ("own", "usual", "may_be_stall"),
    [
        (["1 5 1", "2 9 1", "4 12 1"], ["1 5 1", "2 8 1", "3 10 1"], False),
        (["1 5 1", "2 9 2", "4 12 2"], ["1 5 1", "2 8 2", "3 10 2"], True),
        (["1 5 1", "2 9 1", "4 12 1"], ["1 5 1", "2 8 1", "3 10 2"], True),
        (["1 6 1", "2 8 1", "4 12 1"], ["1 5 1", "2 8 1", "3 10 1"], True),
        (["1 5 1", "2 9 2"], ["1 5 1", "2 8 1"], None),
    ],
)
def test_a_trace_may_differ_by_a_stall_only_after_its_locks_differ(
    own: list[str], usual: list[str], may_be_stall: bool | None
) -> None:
    """A line has a checksum, the locks and the stalls."""
    difference = first_difference(
        *([f"5 1 SENT 2 0 9 {one}".replace(" ", "\t") for one in run] for run in (own, usual))
    )
    assert (difference and difference.may_be_stall) is may_be_stall


@pytest.mark.parametrize(("must_differ", "words"), [(True, "never decided differently"), (False, "no refactoring")])
def test_a_possible_stall_passes_neither_a_patch_nor_a_refactoring(must_differ: bool, words: str) -> None:
    header = Header(different_decisions=1, may_differ_by_stall=True, must_differ=must_differ)
    header.changed_lines, header.changed_classes = {"B.m:1": True}, {"a.B": True}
    assert [words in gap.message for claim in plugin_claims(header, ()) for gap in claim.gaps] == [True]


def logged(first: str, *frames: str):
    stack = ["java.base/java.util.ArrayList.remove(ArrayList.java:551)", *frames]
    lines = ["ERROR Uncaught exception (KafkaScheduler)", first, *(f"\tat {frame}" for frame in stack), "INFO Next"]
    return logged_exceptions(1, enumerate(lines))


@pytest.mark.parametrize(
    ("first", "frames", "is_new"),
    [
        ("java.lang.NullPointerException: no log", ["kafka.log.Changed.read(Changed.scala:9)"], True),
        ("Caused by: java.util.NoSuchElementException", ["kafka.A.b(A:1)", "kafka.log.Changed.write(C:5)"], True),
        ("java.lang.NoSuchMethodError: write", ["org.apache.kafka.A.b(A.java:1)"], True),
        ("java.lang.NullPointerException", ["kafka.A.b(A:1)", "kafka.log.Changed.write(C:6)"], False),
        ("java.io.IOException: No space left on device", ["kafka.log.Changed.write(C:5)"], False),
        ("java.lang.InterruptedException", ["kafka.log.Changed.write(C:5)"], False),
        ("java.lang.IllegalStateException: also in the baseline", ["kafka.log.Changed.write(C:5)"], False),
    ],
)
def test_a_logged_exception_is_new_if_the_patch_causes_it_and_the_baseline_lacks_it(
    first: str, frames: list[str], is_new: bool
) -> None:
    changes = [ChangedCode("", Place("kafka/log/Changed", "write", 5), "write", False, 1)]
    usual = logged("java.lang.IllegalStateException", "kafka.log.Changed.write(C:4)")
    assert len(list(new_exceptions(logged(first, *frames) * 2, usual, changes))) == is_new


@pytest.mark.parametrize(
    ("arguments", "words"),
    [
        (("real", "kafka", "--kafka-code=4.3.0"), "use it with --virtual-time"),
        ((*REAL, "--kafka-code=4.3.0", "--accept=known"), "use it with --runs"),
    ],
)
def test_an_option_of_a_patch_is_refused_where_it_has_no_effect(
    fencepost: Command, arguments: tuple[str, ...], words: str
) -> None:
    code, _, error = fencepost(*arguments)
    assert (code, words in error) == (254, True), error


@needs_java
def test_a_repair_is_valid_and_is_no_refactoring(fencepost: Command) -> None:
    build(*REPAIR, package="metadata")
    code, out, error = fencepost(*PATCH)
    assert code == 0, out + error
    report = json.loads(out)
    assert "TxnAtomicity" in report["kafka_findings"]["fixed"]
    assert fencepost("check", report["run_directory"])[0] == 0
    assert report["replay"] == f"fencepost replay {report['run_directory']} --kafka-code classes"
    assert "KAFKA_CODE = ('classes'" in fencepost("convert", report["run_directory"], "--to=pytest")[1]
    assert "add --kafka-code classes" in " ".join(fencepost("replay", report["run_directory"])[2].split())
    code, out, _ = fencepost("replay", report["run_directory"], "--kafka-code=classes", "--refactoring")
    assert (code, "no refactoring" in " ".join(out.split()), "first different" in out) == (2, True, True), out


@needs_java
def test_a_failure_before_any_difference_belongs_to_the_baseline(fencepost: Command) -> None:
    build(REFACTORING, package="metadata")
    code, out, error = fencepost(*PATCH[:-1], "--refactoring", "--accept=known", "--runs=1", "--no-shrink")
    told = " ".join(out.split())
    assert (code, "all accepted" in told, "Known flaw KAFKA-20734, in 1 run" in told) == (2, True, True), out + error
    assert "differed from its baseline in 0 of 1 run" in told


@pytest.mark.conformance
@needs_java
def test_the_guide_leads_from_a_failure_to_a_breakpoint(fencepost: Command, tmp_path: Path) -> None:
    page, section = DOCS / "protocol" / "test-a-patch.md", "From a failure of whole Kafka to its line"
    mistake = "LeaderEpochFileCache", 316, r"higherEntry.getValue\(\).startOffset\(\)", "logEndOffset"
    build(mistake, package="storage/internals/epoch", module="storage")
    assert_as_shown(follow(page, tmp_path, section=section))
    stop, resume, question = re.search(r"^```text\n(stop at .*?)```", page.read_text(), re.M | re.S)[1].splitlines()
    waiting = next(line for line in examples(page) if line[1:4] == ["--kafka-code", "classes", "--java-debugger"])
    replay = debugged(*waiting[:3], breakpoint_=stop, resume=resume, question=question)
    assert re.search(r"logEndOffset = \d+", replay.stopped)
    assert replay.output.startswith("identical")
