"""Kafka Streams and Spring Boot run beside whole Kafka, with the releases and the stores that users have."""

import json
import shutil
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import pytest
from programs.java_processes import Processes
from suite.locations import ROOT

from fencepost.harness.engines.kafka.jvm.build import built_runtime
from fencepost.harness.engines.kafka.jvm.virtual_jvm import StaticParts, VirtualJvm

pytestmark = [pytest.mark.conformance, pytest.mark.needs("java", "maven")]
SMALL = ("--brokers", "1", "--controllers", "1", "--jobs", "1")
_BOOT = "<groupId>org.springframework.boot</groupId>"


def replace_in(file: Path, old: str, new: str) -> None:
    text = file.read_text()
    assert old in text
    file.write_text(text.replace(old, new))


def built(example: str, tmp_path: Path, streams: str | None = None, starters: Sequence[str] = ()) -> Path:
    """Build a copy of an example. With a release of Kafka Streams, it gets the programs of these tests instead.

    starters: further ones of Spring Boot.
    """
    folder = Path(shutil.copytree(ROOT / "examples" / example, tmp_path / example))
    if streams is not None:
        shutil.rmtree(folder / "src/main/java")  # the example needs a newer release
        shutil.copytree(Path(__file__).with_name("java_programs"), folder / "src/main/java")
        replace_in(folder / "pom.xml", "<version>4.4.0</version>", f"<version>{streams}</version>")
    if starters:
        added = "".join(f"<dependency>{_BOOT}<artifactId>{name}</artifactId></dependency>" for name in starters)
        replace_in(folder / "pom.xml", "<dependencies>", f"<dependencies>{added}")
    subprocess.run(["mvn", "-B", "-q", "--strict-checksums", "package"], cwd=folder, check=True, timeout=900)
    return folder


def executed(folder: Path, *arguments: str) -> dict[str, Any]:
    command = [sys.executable, "-m", "fencepost", "exec", "--json", "--virtual-time", *SMALL, *arguments]
    done = subprocess.run(command, cwd=folder, capture_output=True, text=True, timeout=1800)
    assert done.stdout, done.stderr
    result: dict[str, Any] = json.loads(done.stdout)
    return result


def assert_survives_a_crash(folder: Path) -> dict[str, Any]:
    result = executed(folder, "--duration", "2s", "--schedule", "crash-before-commit")
    assert (result["violations"], result["gaps"], result["application"]["restarts"]) == ([], [], 1)
    return result


def test_spring_boot_with_tomcat_and_metrics_survives_a_crash(tmp_path: Path) -> None:
    starters = "spring-boot-starter-webmvc", "spring-boot-starter-actuator"
    assert_survives_a_crash(built("spring_boot", tmp_path, starters=starters))


@pytest.mark.parametrize(("protocol", "request_"), [("classic", "join_group"), ("streams", "streams_group_heartbeat")])
def test_streams_with_rocksdb_survives_a_crash(protocol: str, request_: str, tmp_path: Path) -> None:
    folder = built("kafka_streams", tmp_path)
    replace_in(folder / "fencepost.toml", '"classic"', f'"{protocol}"')
    assert request_ in assert_survives_a_crash(folder)["application"]["requests_used"]


@pytest.mark.parametrize(("release", "verdict"), [("3.4.0", "invalid"), ("3.4.1", "valid")])
def test_kafka_14172_loses_state_until_its_fix(release: str, verdict: str, tmp_path: Path) -> None:
    folder = built("kafka_streams", tmp_path, release)
    replace_in(folder / "fencepost.toml", "example.Balances", "Sums {bootstrap}")
    replace_in(folder / "fencepost.toml", "rate = 10", "rate = 4")
    assert executed(folder, "--schedule", "scale-in", "--no-shrink")["verdict"] == verdict


@pytest.mark.parametrize(("signal", "is_kept"), [("kill", "false"), ("terminate", "true")])
def test_only_a_kill_loses_what_rocksdb_has_not_flushed(signal: str, is_kept: str, tmp_path: Path) -> None:
    target = built("kafka_streams", tmp_path, "4.4.0") / "target"
    class_path = ":".join(map(str, (target / "classes", *target.glob("dependency/rocksdbjni-*.jar"))))
    with VirtualJvm(built_runtime(), str(built_runtime().classes), StaticParts()) as jvm:
        jvm.begin(1)
        processes = Processes(jvm, class_path, "Store", tmp_path)
        assert processes.run(1) == "flushed false, unflushed false"
        getattr(jvm, signal)(1)
        jvm.run_until(2_000_000)
        assert (processes.run(1), jvm.escape) == (f"flushed true, unflushed {is_kept}", None)
