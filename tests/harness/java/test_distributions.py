"""Fetching releases with Maven, for which a script stands in."""

import zipfile
from pathlib import Path

import pytest

from fencepost.harness.java.distributions import kafka_artifacts
from fencepost.histories.errors import InputError

MAVEN = """#!/bin/sh
echo "$@" >>"$HOME/calls"
for word; do case $word in -DoutputDirectory=*) cp "$HOME/served.jar" "${word#*=}/kafka.jar" ;; esac; done
[ ! -e "$HOME/failure" ] || { cat "$HOME/failure"; exit 1; }
"""
REFUSED = """[INFO] Scanning for projects...
[WARNING] Could not transfer metadata from/to mirror: status code: 401
[ERROR] No plugin found for prefix 'dependency' -> [Help 1]
[ERROR]
[ERROR] To see the full stack trace of the errors, re-run Maven with the -e switch.
[ERROR] [Help 1] NoPluginFoundForPrefixException
"""


@pytest.fixture(autouse=True)
def home(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    for name in ("mvn", "java"):
        (tmp_path / name).write_text(MAVEN)
        (tmp_path / name).chmod(0o755)
    with zipfile.ZipFile(tmp_path / "served.jar", "w") as jar:
        jar.writestr("Kafka.class", "code")
    monkeypatch.setenv("PATH", str(tmp_path), prepend=":")
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setenv("XDG_CACHE_HOME", "cache")
    monkeypatch.chdir(tmp_path)
    return tmp_path


def test_a_release_is_fetched_once_with_strict_checksums_into_an_absolute_folder(home: Path) -> None:
    assert kafka_artifacts("1.0.0") == kafka_artifacts("1.0.0") == home / "cache/fencepost/kafka-1.0.0"
    (call,) = (home / "calls").read_text().splitlines()
    assert "--strict-checksums" in call
    assert f"-DoutputDirectory={home}/cache/" in call


@pytest.mark.parametrize("damage", ["short", "changed", "deleted", "unfinished", "short in 0.8", "empty in 0.8"])
def test_a_damaged_release_is_fetched_again(home: Path, damage: str) -> None:
    jar = kafka_artifacts("1.0.0") / "kafka.jar"
    whole = jar.read_bytes()
    jar.write_bytes(whole.replace(b"code", b"cold") if damage == "changed" else b"PK")
    if damage in ("deleted", "empty in 0.8"):
        jar.unlink()
    if damage == "unfinished":
        jar.with_name("complete").unlink()
    if "0.8" in damage:
        jar.with_name("complete").write_text("")
    assert (kafka_artifacts("1.0.0") / "kafka.jar").read_bytes() == whole


def test_a_whole_release_in_the_cache_of_an_earlier_version_is_kept(home: Path) -> None:
    (kafka_artifacts("1.0.0") / "complete").write_text("")
    kafka_artifacts("1.0.0")
    assert len((home / "calls").read_text().splitlines()) == 1


def test_a_failed_fetch_shows_the_last_lines_of_maven_and_leaves_no_folder(home: Path) -> None:
    (home / "failure").write_text(REFUSED)
    with pytest.raises(InputError) as raised:
        kafka_artifacts("1.0.0")
    assert raised.value.lines() == [
        "kafka 1.0.0 cannot be fetched from Maven Central",
        *(f"  {line}" for line in REFUSED.splitlines()[1:3]),
    ]
    assert not any(path.is_dir() for path in (home / "cache/fencepost").iterdir())


def test_a_short_jar_from_maven_is_not_kept(home: Path) -> None:
    (home / "served.jar").write_bytes(b"PK")
    with pytest.raises(InputError, match="missing or damaged"):
        kafka_artifacts("1.0.0")


def test_a_version_cannot_lead_out_of_the_cache(home: Path) -> None:
    with pytest.raises(InputError, match="is not a version"):
        kafka_artifacts("4/../../mine")
    assert not (home / "cache").exists()
