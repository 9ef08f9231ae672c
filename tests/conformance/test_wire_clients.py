"""Unmodified clients in Go and Java work through failovers of the simulated cluster."""

import json
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest
from suite.prerequisites import require

pytest.importorskip("kio", reason="kio is not installed, so there is no wire protocol")

from on_the_wire.wire_cluster import assert_valid
from on_the_wire.wire_exchanges import VERSION
from real_side.node import java
from sequences.settings import jars_or_skip

from fencepost.harness.java.distributions import java_command
from fencepost.harness.wire.server import WireServer
from fencepost.harness.wire.spec import Topic, wire_spec

pytestmark = pytest.mark.conformance

SOURCES = Path(__file__).with_name("wire_clients")
TIMEOUT_S = 600


def kill_at(point: str, count: int = 1) -> dict[str, Any]:
    return {
        "kind": "kill",
        "at_point": {"point": f"application:{point}", "count": count},
        "target": "here",
        "duration": "1s",
    }


@contextmanager
def cluster(*faults: dict[str, Any], version: str | None = None) -> Iterator[str]:
    """Yield the servers. Afterwards every fault must have killed a broker, and no connection been refused."""
    with WireServer(
        wire_spec(1, topics=[Topic("input", 2), Topic("output", 2)], faults=faults, kafka_version=version)
    ) as server:
        yield server.bootstrap_servers()
    assert_valid(server.execution)
    assert sum(event.f == "node-stopped" for event in server.execution.recorder.events) == len(faults)
    assert not server.execution.gateway.refused


def output_of(command: list[str], text: str = "", folder: Path | None = None) -> str:
    done = subprocess.run(command, input=text, capture_output=True, text=True, timeout=TIMEOUT_S, cwd=folder)
    assert done.returncode == 0, done.stdout[-2000:] + done.stderr[-4000:]
    return done.stdout


def test_franz_go_copies_each_record_once(tmp_path: Path) -> None:
    require("go")
    output_of(["go", "build", "-buildvcs=false", "-o", str(tmp_path / "copy"), "."], folder=SOURCES / "franz")
    faults = kill_at("producing:input", 50), kill_at("ending-transaction", 3), kill_at("fetched:output")
    with cluster(*faults) as servers:
        copies = output_of([str(tmp_path / "copy"), servers]).split()
    assert sorted(map(int, copies)) == list(range(200))


@pytest.mark.exhaustive
def test_kafka_streams_counts_each_word_once(tmp_path: Path) -> None:
    jars_or_skip(VERSION)
    require("java", "maven")
    output_of(
        [
            "mvn",
            "-q",
            "-B",
            "--strict-checksums",
            "-f",
            str(SOURCES / "streams.xml"),
            f"-Dkafka.version={VERSION}",
            f"-DoutputDirectory={tmp_path}",
            "dependency:copy-dependencies",
        ]
    )
    with cluster(kill_at("acknowledged-in-transaction:output", 2), kill_at("ending-transaction", 10)) as servers:
        lines = output_of(
            java_command(f"{tmp_path}/*", str(SOURCES / "WordCount.java"), servers, str(tmp_path / "state"))
        ).splitlines()
    for word in ("fence", "post", "wire"):
        assert [int(line.split()[1]) for line in lines if line.startswith(word)] == list(range(1, 201))


@pytest.mark.exhaustive
def test_the_console_tools_write_read_and_administer(tmp_path: Path) -> None:
    jars_or_skip(VERSION)
    numbers = [str(number) for number in range(30)]
    with cluster(kill_at("producing", 5), kill_at("fetched")) as servers:

        def tool(name: str, arguments: str, text: str = "") -> str:
            main = f"org.apache.kafka.tools.{name}"
            return output_of(java(VERSION, main, "--bootstrap-server", servers, *arguments.split()), text)

        assert "Created topic" in tool("TopicCommand", "--create --topic orders --config retention.ms=5000000")
        tool(
            "ConsoleProducer",
            "--topic orders --sync --compression-codec lz4 --message-send-max-retries 100",
            "\n".join(numbers),
        )
        read = tool(
            "consumer.ConsoleConsumer",
            "--topic orders --group g --from-beginning --max-messages 30 "
            "--consumer-property max.partition.fetch.bytes=1",
        )
        assert [line for line in read.splitlines() if line.isdecimal()] == numbers
        group = tool("consumer.group.ConsumerGroupCommand", "--describe --group g --timeout 120000")
        assert group.splitlines()[-1].split()[:6] == ["g", "orders", "0", "30", "30", "0"]
        tool("ConfigCommand", "--alter --topic orders --add-config max.message.bytes=5000")
        assert "max.message.bytes=5000" in tool("TopicCommand", "--describe --topic orders")
        (tmp_path / "offsets.json").write_text(
            json.dumps({"version": 1, "partitions": [{"topic": "orders", "partition": 0, "offset": 7}]})
        )
        assert "low_watermark: 7" in tool("DeleteRecordsCommand", f"--offset-json-file {tmp_path}/offsets.json")
        assert "orders:0:7" in tool("GetOffsetShell", "--topic orders --time earliest")
        assert "LeaderId:" in tool("MetadataQuorumCommand", "describe --status")


def test_the_share_consumer_and_the_tools_of_share_groups() -> None:
    jars_or_skip(VERSION)
    numbers = [f"{number:02}" for number in range(20)]
    with cluster(kill_at("fetched:input"), version=VERSION) as servers:

        def tool(main: str, arguments: str, text: str = "") -> str:
            command = java(VERSION, f"org.apache.kafka.tools.{main}", "--bootstrap-server", servers, *arguments.split())
            return output_of(command, text)

        def groups(arguments: str) -> str:
            return tool("consumer.group.ShareGroupCommand", f"{arguments} --timeout 120000")

        tool("ConsoleProducer", "--topic input", "\n".join(numbers))
        groups("--group workers --reset-offsets --topic input --to-earliest --execute")
        assert output_of(java(VERSION, str(SOURCES / "ShareWorker.java"), servers, "20")).split() == numbers
        assert groups("--list").split() == ["workers"]
        lines = groups("--describe --group workers").splitlines()
        assert [line.split()[-1] for line in lines if "input" in line] == ["0", "0"]  # the lags
        # A member that is closed while its coordinator is down cannot leave, and stays for its session of 45 s.
        deadline_s = time.monotonic() + 90
        while "Empty" not in groups("--describe --group workers --state"):
            assert time.monotonic() < deadline_s, "the closed member is still in its group"
        groups("--group workers --reset-offsets --topic input --to-earliest --execute")
        read = tool("consumer.ConsoleShareConsumer", "--topic input --group workers --max-messages 20")
        assert sorted(filter(str.isdecimal, read.splitlines())) == numbers
        assert "successful" in groups("--delete --group workers")
