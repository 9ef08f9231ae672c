"""What Fencepost writes for Java programs, and what it reads in their output."""

from pathlib import Path

import pytest

from fencepost.harness.java.exceptions import first_exception
from fencepost.harness.java.properties import write_properties

FAILED_START = """\
[2027-01-15 08:00:00,001] WARN Cannot open channel (QuorumCnxManager)
java.net.ConnectException: Connection refused
\tat java.base/sun.nio.ch.Net.connect(Net.java:1)
[2027-01-15 08:00:00,002] ERROR Fatal error during startup (BrokerServer)
org.apache.kafka.common.KafkaException: No authorizer
\tat kafka.Kafka.main(Kafka.scala:97)
Caused by: java.lang.RuntimeException: ERROR in between
\t... 1 more
Caused by: java.lang.ClassNotFoundException: com.acme.Missing
\t... 1 more
[2027-01-15 08:00:00,003] ERROR Exiting (Kafka)
java.lang.IllegalStateException: later
Caused by: java.lang.NullPointerException
"""
CAUSE = (
    "org.apache.kafka.common.KafkaException: No authorizer, "
    "caused by java.lang.ClassNotFoundException: com.acme.Missing"
)


@pytest.mark.parametrize(
    ("output", "words"),
    [
        (FAILED_START, CAUSE),
        ("".join(line if line[0] == "\t" else f"[-0.100 s] {line}" for line in FAILED_START.splitlines(True)), CAUSE),
        ('INFO Starting\nException in thread "main" java.lang.Error: a\n\tat a.B.c(B.java:1)', "java.lang.Error: a"),
        ("".join(FAILED_START.splitlines(True)[:3]), None),
    ],
    ids=["logged", "in virtual time", "uncaught", "only a warning"],
)
def test_the_first_exception_comes_with_its_innermost_cause(output: str, words: str | None) -> None:
    assert first_exception(output) == words


@pytest.mark.parametrize(
    ("name", "value", "line"),
    [
        ("log.dirs", "/Jürgen/a b", r"log.dirs=/J\u00fcrgen/a b"),
        ("a", "1\nlog.dirs=/x\r", r"a=1\nlog.dirs\=/x\r"),
        ("#a b:c ", " \\😀", r"\#a\ b\:c\ =\ \\\ud83d\ude00"),
    ],
)
def test_properties_are_escaped_as_java_does(tmp_path: Path, name: str, value: str, line: str) -> None:
    write_properties(tmp_path / "file", {name: value})
    assert (tmp_path / "file").read_text() == f"{line}\n"
